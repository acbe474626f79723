import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { type Pair, startPair } from "@arctic/testkit/dataplanes/pair.ts";
import { routed } from "@arctic/testkit/dataplanes/plans.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { afterAll, beforeAll, expect, test } from "vitest";

/** The privileges of a container without SYS_ADMIN. */
const WITHOUT_SYS_ADMIN = ["setpriv", "--bounding-set=-sys_admin"];

/** Answers with the client's address. */
const OWN_SERVER = `require("net").createServer((socket) => socket.end(socket.remoteAddress)).listen(7070, () => console.log("listening"))`;
const PRINT_ANSWER = `require("net").connect(7070, process.argv[1]).pipe(process.stdout)`;

const transparent = (role: "entry" | "exit") => ({ ...routed(role), fully_transparent: true });

describeUnlessMissing(await missingForWorld(), "data planes that may not create a namespace", () => {
  let pair: Pair;

  beforeAll(async () => {
    pair = await startPair([], undefined, WITHOUT_SYS_ADMIN);
    await pair.apply([routed("entry")], [routed("exit")]);
    await Promise.all([pair.active("a"), pair.active("b")]);
  });
  afterAll(() => pair?.destroy());

  test.each(["10.71.3.2", "fd71:3::2"])("carry TCP, UDP and ICMP to %s", async (server) => {
    expect(await pair.ask("tcp", server, 100_000)).toMatchObject({ outcome: "answered", bytes: 100_000 });
    expect(await pair.ask("udp", server, 10)).toMatchObject({ outcome: "answered", answers: 10 });
    expect(await pair.pingAtOnce(server)).toContain("3 received");
  });

  test("say that they did not test the host's firewall", async () => {
    const { hops } = await pair.client("a").trace({ source: "10.71.1.2", destination: "10.71.3.2", protocol: "icmp" });
    expect(hops.find(({ name }) => name === "entry")).toMatchObject({ status: "unknown" });
  });

  test.each(["10.71.3.1", "fd71:3::1"])("carry transparent TCP to the exit's own program at %s", async (address) => {
    await pair.world.inside("b", "ip", address.includes(":") ? "-6" : "-4", "route", "add", "default", "dev", "wan0");
    const server = pair.world.start("b", process.execPath, "-e", OWN_SERVER);
    await server.waitFor(/listening/);
    await pair.process("b").end("SIGTERM");
    await pair.restart("b", ["--exit-allow-host", address]);
    await pair.apply([transparent("entry")], [transparent("exit")]);
    await Promise.all([pair.active("a"), pair.active("b")]);
    const seenClient = await pair.world.inside("client", process.execPath, "-e", PRINT_ANSWER, address);
    expect(seenClient).toContain(address.includes(":") ? "fd71:1::2" : "10.71.1.2");
    await server.end("SIGKILL");
  });

  test("leave the host as it was", async () => {
    await pair.process("a").end("SIGTERM");
    expect(await pair.world.kernelStateOf("a")).toBe(pair.kernelBefore("a"));
  });
});
