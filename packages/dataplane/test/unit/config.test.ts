import { expect, test } from "vitest";
import { helpText, readConfig, SETTINGS } from "../../src/program/config.ts";

test("without flags or environment the defaults apply", () => {
  expect(readConfig([], {})).toMatchObject({
    stateDir: "/var/lib/arctic/dataplane",
    controlSocket: "/run/arctic/dataplane.sock",
    tunnelInterface: "tempest0",
    tunnelPort: 51_840,
    pegasusPort: 61_000,
    capturePort: 61_001,
    workers: 1,
    exitPolicy: { allowHost: [], hostRules: true, allow: [], sources: [] },
    agentSilenceLimitMs: 72 * 3_600_000,
    drainLimitMs: 24 * 3_600_000,
    tunnelKeyLifetimeMs: 30 * 86_400_000,
    tunnelKeyOverlapMs: 300_000,
    action: "run",
    removeOnStop: false,
  });
});

test("a flag wins over the environment", () => {
  const env = { ARCTIC_TUNNEL_PORT: "1000", ARCTIC_PEGASUS_PORT: "2000", ARCTIC_REMOVE_ON_STOP: "1" };
  const config = readConfig(["--tunnel-port", "3000"], env);
  expect([config.tunnelPort, config.pegasusPort, config.removeOnStop]).toEqual([3000, 2000, true]);
});

test("the host owner's restrictions are parsed", () => {
  const { exitPolicy } = readConfig(
    [
      "--exit-allow-host",
      "10.0.0.5@udp@53, fd00::5",
      "--exit-allow",
      "10.0.0.0/8,fd00::/8",
      "--exit-sources",
      "10.1.0.0/16",
    ],
    {},
  );
  expect(exitPolicy).toEqual({
    hostRules: true,
    allowHost: [{ cidr: "10.0.0.5/32", protocol: "udp", port: 53 }, { cidr: "fd00::5/128" }],
    allow: ["10.0.0.0/8", "fd00::/8"],
    sources: ["10.1.0.0/16"],
  });
});

test("uplinks are read in their order, with their backups", () => {
  expect(readConfig([], {}).uplinkSettings).toEqual([]);
  expect(readConfig([], { ARCTIC_UPLINKS: "eth0.7, wwan0:Backup," }).uplinkSettings).toEqual([
    { name: "eth0.7", isBackup: false },
    { name: "wwan0", isBackup: true },
  ]);
});

test("settings are read as people write them", () => {
  const env = { LOG_LEVEL: "WARNING", ARCTIC_FLOW_LOG: "True", ARCTIC_TUNNEL_PORT: "1000\r", ARCTIC_CAPTURE_PORT: "" };
  const flags = ["--exit-allow", "10.0.0.0/255.0.0.0; FD00:0::9", "--exit-allow-host", "10.0.0.5@UDP@53"];
  expect(readConfig(flags, env)).toMatchObject({
    logLevel: "warn",
    flowLog: true,
    tunnelPort: 1000,
    capturePort: 61_001,
    exitPolicy: { allow: ["10.0.0.0/8", "fd00::9/128"], allowHost: [{ protocol: "udp", port: 53 }] },
  });
});

test.each([
  [["--tunnel-port", "0"], "--tunnel-port: 0 is not a whole number from 1 to 65535"],
  [["--tunnel-interface", "a b"], "--tunnel-interface: a b is not a valid interface name"],
  [["--exit-allow", "10.0.0.1/8"], "--exit-allow: 10.0.0.1/8 can mean the network 10.0.0.0/8 or the host 10.0.0.1/32"],
  [["--exit-allow-host", "10.0.0.1@tcp drop"], "--exit-allow-host: 10.0.0.1@tcp drop has a protocol that is not"],
  [["--uplinks", "eth0,eth0:backup"], "--uplinks: eth0,eth0:backup lists eth0 twice"],
  [["--uplinks", "wwan0:backup"], "--uplinks: wwan0:backup lists only backups"],
  [["--uplinks", "eth0,wwan0:spare"], "has the item wwan0:spare, which has an unknown suffix"],
  [["--uplinks", "eth0 wan2"], "--uplinks: eth0 wan2 is not an interface name"],
  [["--log-format", "xml"], "--log-format: xml is not json or text"],
  [["--surprise"], "Unknown option '--surprise': see arctic-dataplane --help"],
])("%j is refused by name", (argv, message) => {
  expect(() => readConfig(argv, {})).toThrow(message);
});

test("--help prints every setting", () => {
  for (const { flag, env } of SETTINGS) expect(helpText()).toMatch(new RegExp(`--${flag} .*${env}`));
  expect(readConfig(["--help"], {}).action).toBe("help");
  expect(readConfig(["--version"], {}).action).toBe("version");
  expect(readConfig(["--cleanup"], {}).action).toBe("cleanup");
});
