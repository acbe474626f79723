import { readFile } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import { connectDataplane } from "@arctic/dataplane";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { onLan, PEER_A, PEER_B, planOf, planPeer, routed } from "@arctic/testkit/dataplanes/plans.ts";
import { type Child, makeWorld, missingForWorld, type World } from "@arctic/testkit/hosts/world.ts";
import { afterAll, beforeAll, expect, test } from "vitest";

const missing = await missingForWorld();
const MAIN = fileURLToPath(new URL("../../../src/main.ts", import.meta.url));
const UNITS = new URL("../../../../../packaging/systemd/", import.meta.url);
const UNIT = fileURLToPath(new URL("arctic-dataplane.service", UNITS));
const BOOT_TABLE_UNIT = fileURLToPath(new URL("arctic-boot-table.service", UNITS));

/** Listens like systemd. Prints the notification and the state of the kernel at that moment in one line. */
const MANAGER = `
import socket, subprocess, sys
manager = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
manager.bind(sys.argv[1])
print("listening", flush=True)
told = manager.recv(100).decode()
held = subprocess.run(["sh", "-c", "nft list table inet arctic; ip route show table all; ip rule"], capture_output=True, text=True)
print(told, held.stdout.replace("\\n", " "), flush=True)
`;

describeUnlessMissing(missing, "a data plane with the rights of its unit file", () => {
  let world: World;
  let child: Child;
  let start: (...env: string[]) => Child;

  beforeAll(async () => {
    world = await makeWorld();
    const line = /^CapabilityBoundingSet=(.+)$/m.exec(await readFile(UNIT, "utf8"))?.[1] ?? "";
    const bounds = line.split(" ").map((name) => `+${name.replace("CAP_", "").toLowerCase()}`);
    start = (...env) =>
      world.start(
        "a",
        "env",
        ...env,
        "setpriv",
        `--bounding-set=-all,${bounds.join(",")}`,
        "--no-new-privs",
        process.execPath,
        "--conditions=arctic-source",
        MAIN,
        "--remove-on-stop",
        "--log-format",
        "text",
        "--state-dir",
        `${world.folder}/a`,
        "--control-socket",
        `${world.folder}/a.sock`,
        "--control-group",
        "60001",
      );
    child = start();
    await child.waitFor(/dataplane_started/);
  });

  afterAll(async () => {
    await world?.destroy();
  });

  test("supports all features of services, with workers that have fewer rights", async () => {
    const client = await connectDataplane(`${world.folder}/a.sock`);
    const identity = await client.identity();
    expect(identity.tunnel_backend).not.toBe("none");
    const peer = planPeer(PEER_B, "b", ["10.71.2.2"], identity);
    const plan = planOf(PEER_A, [peer], [{ ...routed("entry"), bandwidth_limit_mbps: 10 }, onLan("entry")]);
    const { services } = await client.apply(plan);
    for (const { reason } of services) expect(reason ?? "").not.toMatch(/kernel lacks|could not be written/);
    expect(child.output()).not.toContain("kernel_refused");
    expect(child.output()).toMatch(/pegasus_started.*rights="?own_user/);
    client.close();
  });

  test("notifies the service manager that it is ready once the last plan's rules are in the kernel", async () => {
    await child.end("SIGKILL");
    await world.inside(
      "a",
      "sh",
      "-c",
      "nft flush ruleset; ip route flush table all proto 97; ip rule flush protocol 97",
    );
    const manager = world.start("a", "python3", "-c", MANAGER, `${world.folder}/notify`);
    await manager.waitFor(/listening/);
    child = start(`NOTIFY_SOCKET=${world.folder}/notify`);
    const told = await manager.waitFor(/READY=1 .*\n/);
    expect(told).toContain("captured4_s24_d24");
    expect(told).toContain("unreachable 10.71.3.0/24");
    expect(told).toContain("from 10.71.1.0/24 lookup");
    await child.waitFor(/dataplane_started/);
  });

  test("is started before the network, and restarted after every failure", async () => {
    const unit = await readFile(UNIT, "utf8");
    expect(unit).toMatch(/^Type=notify$/m);
    expect(unit).toMatch(/^Before=network-pre.target /m);
    expect(unit).toMatch(/^After=.* nftables.service$/m);
    expect(unit).toMatch(/^StartLimitIntervalSec=0$/m);
    expect(unit).not.toMatch(/^User=/m);
  });

  test("finds its last table in the kernel, which was loaded before Linux forwards anything", async () => {
    const unit = await readFile(BOOT_TABLE_UNIT, "utf8");
    expect(unit).toMatch(/^Before=systemd-sysctl.service /m);
    const lines = [...unit.matchAll(/^ExecStart=-?(.*)$/gm)].map(([, line]) => line);
    const script = lines.join("\n").replaceAll("/var/lib/arctic/dataplane", `${world.folder}/a`);
    await child.end("SIGKILL");
    await world.inside(
      "a",
      "sh",
      "-c",
      "nft flush ruleset; ip route flush table all proto 97; ip rule flush protocol 97",
    );
    await world.inside("a", "sh", "-c", script);
    expect(await world.inside("a", "nft", "list", "table", "inet", "arctic")).toContain("captured4_s24_d24");
    expect(await world.inside("a", "ip", "route", "show", "table", "all")).toContain("unreachable 10.71.3.0/24");
    expect(await world.inside("a", "ip", "rule")).toContain("from 10.71.1.0/24 lookup");
    child = start();
    await child.waitFor(/dataplane_started/);
  });

  test("ends within the time that the unit gives it, and leaves nothing", async () => {
    await child.end("SIGTERM", 10_000);
    expect(child.output()).toContain("dataplane_stopped");
    expect(await world.inside("a", "nft", "list", "tables")).toBe("");
  });

  test.each([
    ["SIGTERM", /kernel_ready/],
    ["SIGINT", /pegasus_started/],
  ] as const)("leaves nothing if %s comes during its start, after %s", async (signal, step) => {
    child = start();
    await child.waitFor(step);
    child.process.kill(signal);
    await child.waitFor(/dataplane_stopping/);
    await child.end(signal, 10_000);
    expect(child.output()).toContain("dataplane_stopped");
    expect(await world.inside("a", "nft", "list", "tables")).toBe("");
  });
});
