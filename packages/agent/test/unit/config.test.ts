import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, it } from "vitest";
import { helpText } from "../../src/base/config/command-line.ts";
import { configFromEnvironment, configFromFile, notifySettingsFromEnvironment } from "../../src/base/config/config.ts";
import { fileKeyOf, SETTINGS, settingsForNextStart } from "../../src/base/config/settings.ts";

describe("the configuration", () => {
  it("has a value for everything without an environment", () => {
    expect(configFromEnvironment({})).toEqual({
      ok: true,
      config: {
        apiPort: 8080,
        apiHost: undefined,
        stateDir: "/var/lib/arctic/agent",
        licenseRootsPath: undefined,
        isBootstrapOpen: false,
        dataplaneSocket: "/run/arctic/dataplane.sock",
        advertise: [],
        heartbeatEveryMs: 60_000,
        isMetered: false,
        logFormat: "json",
        logLevel: "info",
        allowLoopbackPeers: false,
        plainHttp: false,
        signInPort: 8443,
        isSignInBehindProxy: false,
      },
    });
  });

  it("reads lists, flags and seconds", () => {
    const result = configFromEnvironment({
      ARCTIC_ADVERTISE: "192.0.2.1:8080,[2001:db8::1]:8080,node.example:1",
      ALLOW_LOOPBACK_PEERS: "true",
      CLUSTER_HEARTBEAT_INTERVAL_SECONDS: "2",
    });
    expect(result).toMatchObject({
      ok: true,
      config: {
        advertise: ["192.0.2.1:8080", "[2001:db8::1]:8080", "node.example:1"],
        allowLoopbackPeers: true,
        heartbeatEveryMs: 2_000,
      },
    });
  });

  it.each([
    ["API_PORT", "65536"],
    ["ARCTIC_STATE_DIR", "relative"],
    ["ARCTIC_ADVERTISE", "192.0.2:1"],
    ["CLUSTER_HEARTBEAT_INTERVAL_SECONDS", "0"],
    ["CLUSTER_HEARTBEAT_INTERVAL_SECONDS", "1.5"],
    ["LOG_FORMAT", "xml"],
    ["LOG_LEVEL", "trace"],
    ["ALLOW_LOOPBACK_PEERS", "maybe"],
    ["API_PLAIN_HTTP", "2"],
  ])("refuses %s=%s and names it", (name, value) => {
    const result = configFromEnvironment({ [name]: value });
    expect(result.ok).toBe(false);
    expect(!result.ok && result.problems).toEqual([expect.stringContaining(`${name}=${value} is not `)]);
  });

  it("names every wrong value at once", () => {
    const result = configFromEnvironment({ API_PORT: "x", LOG_FORMAT: "y" });
    expect(!result.ok && result.problems).toHaveLength(2);
  });

  it("documents each setting once", () => {
    expect(new Set(SETTINGS.map((setting) => setting.name)).size).toBe(SETTINGS.length);
  });

  it("shows the same table in --help and in docs/reference/agent.md", () => {
    const page = readFileSync(join(import.meta.dirname, "../../../../docs/reference/agent.md"), "utf8");
    expect(page).toContain(settingsAsMarkdown());
    for (const { name } of SETTINGS) expect(helpText()).toContain(name);
  });

  it.each([
    ["ARCTIC_ADVERTIZE", "ARCTIC_ADVERTISE"],
    ["API_PROT", "API_PORT"],
    ["LOG_LEVELS", "LOG_LEVEL"],
    ["ALLOW_LOOPBACK_PEER", "ALLOW_LOOPBACK_PEERS"],
  ])("suggests a setting for the misspelt %s", (given, meant) => {
    expect(configFromEnvironment({ [given]: "x" })).toEqual({
      ok: false,
      problems: [`${given} is not a setting: did you mean ${meant}?`],
    });
  });

  it("ignores the variables of other programs", () => {
    const foreign = { ARCTIC_DATAPLANE_STATE_DIR: "/x", API_KEY: "x", ARCTIC_CONFIG: "x", PATH: "x", LOG_DIR: "x" };
    expect(configFromEnvironment(foreign)).toMatchObject({ ok: true });
  });

  it("knows which changes need a restart", () => {
    const read = (environment: Record<string, string>) => {
      const result = configFromEnvironment(environment);
      if (!result.ok) throw new Error(result.problems.join());
      return result.config;
    };
    const next = read({ API_PORT: "9", LOG_LEVEL: "debug", ARCTIC_ADVERTISE: "192.0.2.1:1" });
    expect(settingsForNextStart(read({}), next)).toEqual(["API_PORT"]);
  });
});

describe("the configuration file", () => {
  const directory = mkdtempSync(join(tmpdir(), "arctic-config-"));
  const path = join(directory, "agent.yaml");
  afterAll(() => rmSync(directory, { recursive: true, force: true }));
  const read = (text: string | Buffer, environment: Record<string, string> = {}) => {
    writeFileSync(path, text);
    chmodSync(path, 0o644);
    return configFromFile(path, environment);
  };

  it("sets what the environment does not", () => {
    const text = "# the port\napi_port: 9000\nlog_format: text\nadvertise:\n  - 192.0.2.1:8080\n  - node.example:1\n";
    expect(read(text, { LOG_FORMAT: "json" })).toMatchObject({
      ok: true,
      config: { apiPort: 9000, logFormat: "json", advertise: ["192.0.2.1:8080", "node.example:1"] },
    });
    expect(read("")).toEqual(configFromEnvironment({}));
  });

  it("is read as people write and save it", () => {
    const text =
      "API-Port:\u00a0'9000'\r\nlog_level: INFO\r\nallow_loopback_peers: Yes\r\nadvertise: FD00:0::1; A.example\r\n";
    const config = {
      apiPort: 9000,
      logLevel: "info",
      allowLoopbackPeers: true,
      advertise: ["[fd00::1]:9000", "a.example:9000"],
    };
    for (const bytes of [
      Buffer.from(`\ufeff${text}`, "utf16le"),
      Buffer.from(text.replace("\u00a0", " ").concat("# Büro"), "latin1"),
    ])
      expect(read(bytes)).toMatchObject({ ok: true, config });
  });

  it("takes every setting by its own key", () => {
    const text = SETTINGS.map((setting) => `${fileKeyOf(setting)}: ${setting.fallback}\n`).join("");
    expect(read(text)).toEqual(configFromEnvironment({}));
  });

  it.each([
    ["api_port: 8.000\n", "1: api_port=8.000 can mean 8 or 8000: write one of them"],
    ["api_port: 1\nAPI_PORT: 2\n", "2: api_port is given twice"],
    ["\nlog_level: loud # why\n", "2: log_level=loud is not debug, info, warn or error"],
    ["plain_http: true\n", "1: plain_http is not a setting: see arctic-agent --help"],
    ["api_port:\n  a: 1\n", "1: api_port must be a single value or a list of values"],
    ["api_port: 1\napi_port: 2\n", "2: not valid YAML (duplicate key)"],
    ["api_port: [1\n", "2: not valid YAML (bad indent)"],
    ["- api_port\n", '1: expected lines of the form "key: value"'],
    ["__proto__: 1\n", "1: __proto__ is not a setting: see arctic-agent --help"],
  ])("refuses %j and names its position", (text, problem) => {
    expect(read(text)).toEqual({ ok: false, problems: [`${path}:${problem}`] });
  });

  it("takes a webhook only if other users cannot read the file", () => {
    const url = "https://chat.example/hooks/s3cr3t?a=1,2";
    expect(read(`webhook_url: ${url}\n`)).toEqual({
      ok: false,
      problems: [
        `other users can read ${path}, which has the secret webhook_url: run chgrp arctic ${path} && chmod 640 ${path}`,
      ],
    });
    chmodSync(path, 0o640);
    expect(configFromFile(path, {})).toMatchObject({ ok: true, config: { webhookUrl: url } });
  });

  it.each([
    "webhook_url: chat.example/hooks/s3cr3t\n",
    "webhook_url: ftp://chat.example/s3cr3t\n",
    "webhook_url: https://chat.example/hooks/ s3cr3t\n",
    "webhook_url:https://chat.example/s3cr3t\n",
    "{webhook_url:https://chat.example/s3cr3t}\n",
    "webhook: https://chat.example/s3cr3t\n",
    "log_level: info\n  https://chat.example/s3cr3t\n",
    "advertise: https://chat.example/s3cr3t\n",
  ])("refuses %j without quoting the secret", (text) => {
    read(text);
    chmodSync(path, 0o600);
    const result = configFromFile(path, {});
    expect(result.ok).toBe(false);
    expect(JSON.stringify(result)).not.toContain("s3cr3t");
  });

  it("checks values even if the environment overrides them", () => {
    expect(read("api_port: x\n", { API_PORT: "1" })).toMatchObject({ ok: false });
  });

  it("is refused if others may write it, or if it cannot be read", () => {
    read("");
    chmodSync(path, 0o666);
    expect(configFromFile(path, {})).toEqual({
      ok: false,
      problems: [`other users can write ${path}: run chmod go-w ${path}`],
    });
    expect(configFromFile("/nonexistent/agent.yaml", {})).toMatchObject({
      ok: false,
      problems: [expect.stringContaining("/nonexistent/agent.yaml cannot be read")],
    });
  });
});

describe("notifications to the service manager", () => {
  it("are set by the variables of systemd", () => {
    const environment = { NOTIFY_SOCKET: "@arctic", WATCHDOG_USEC: "3000000" };
    expect(notifySettingsFromEnvironment(7, {})).toBeUndefined();
    expect(notifySettingsFromEnvironment(7, environment)).toEqual({ socket: "@arctic", watchdogMs: 3_000 });
    expect(notifySettingsFromEnvironment(7, { ...environment, WATCHDOG_PID: "8" })).toMatchObject({
      watchdogMs: undefined,
    });
  });
});

const APPLIES_AT = { reload: "at SIGHUP", restart: "at the next start" } as const;

/** The table of settings in docs/reference/agent.md. */
function settingsAsMarkdown(): string {
  const rows = SETTINGS.map((setting) => [
    `\`${setting.name}\``,
    `\`${fileKeyOf(setting)}\``,
    setting.fallback === "" ? "" : `\`${setting.fallback}\``,
    setting.text,
    APPLIES_AT[setting.appliesAt],
  ]);
  const head = ["variable", "in the file", "default", "meaning", "a change applies"];
  const widths = head.map((text, column) => Math.max(text.length, ...rows.map((row) => row[column]?.length ?? 0)));
  const line = (cells: readonly string[]) =>
    `| ${cells.map((cell, column) => cell.padEnd(widths[column] ?? 0)).join(" | ")} |`;
  return [line(head), line(widths.map((width) => "-".repeat(width))), ...rows.map(line)].join("\n");
}
