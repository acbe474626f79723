import { setTimeout as sleep } from "node:timers/promises";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { type Pair, startCarryingPair } from "@arctic/testkit/dataplanes/pair.ts";
import { SERVICE_ROUTED } from "@arctic/testkit/dataplanes/plans.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { afterAll, beforeAll, expect, test } from "vitest";
import { EVIDENCE_MS } from "../../../src/base/timing/nftables.ts";
import * as TIMERS from "../../../src/pegasus/flows/timers.ts";

const missing = await missingForWorld();

const SERVER = "10.71.3.2";
/** The entry accepts a client early if the server has just answered. Longer pauses make each attempt reach the exit. */
const PAUSE_MS = EVIDENCE_MS + 200;

/** Greets each client, and prints each connection, its data and its error. */
const GREETER = `
  require("net").createServer((socket) => {
    console.log("accepted");
    socket.on("error", ({ code }) => console.log(code)).on("data", (bytes) => console.log("" + bytes)).write("hello");
  }).listen({ port: Number(process.argv[1]), host: "::" }, () => console.log("listening"));
`;
/** Prints the server's first bytes, or the error. */
const READ = `
import socket, sys
try:
  print(socket.create_connection((sys.argv[1], int(sys.argv[2])), 60).recv(200))
except OSError as error:
  print(type(error).__name__)
`;
/** Sends a reset in place of the handshake's last ACK. The firewall drops that ACK, in case this program runs late. */
const ABANDON = `
import socket, struct, sys
with socket.socket(socket.AF_INET6 if ":" in sys.argv[1] else socket.AF_INET) as one:
  one.setsockopt(socket.SOL_SOCKET, socket.SO_MARK, 1)
  one.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
  print("open" if one.connect_ex((sys.argv[1], int(sys.argv[2]))) == 0 else "closed")
`;
/** Connects twice, and sends a message on the second connection, which the entry accepts early. */
const SEND_AND_CLOSE = `
import socket, sys
socket.create_connection((sys.argv[1], int(sys.argv[2])), 60, ("", 7000)).close()
with socket.create_connection((sys.argv[1], int(sys.argv[2])), 60, ("", 7001)) as one:
  one.send(b"the message")
`;
const DROP_LAST_ACK =
  "table inet checks { chain out { type filter hook output priority 0; meta mark 1 tcp flags & (syn | rst) == 0 drop; }; }";

describeUnlessMissing(missing, "connections that do not open at once", () => {
  let pair: Pair;

  beforeAll(async () => {
    pair = await startCarryingPair();
    await pair.world.inside("client", "nft", DROP_LAST_ACK);
  });
  afterAll(() => pair?.destroy());

  const run = async (program: string, address: string, port: number): Promise<string> =>
    (await pair.world.inside("client", "python3", "-c", program, address, String(port))).trim();

  async function startGreeter(port: number) {
    const server = pair.world.start("server", process.execPath, "-e", GREETER, String(port));
    await server.waitFor(/listening/);
    return server;
  }

  test.each([
    [SERVER, 30_001],
    ["fd71:3::2", 30_002],
  ])("the program at %s sees only the first abandoned handshake, and the checks stay true", async (address, port) => {
    const server = await startGreeter(port);
    const accepted = () => server.output().split("accepted").length - 1;
    const flowsAtExit = async () => (await pair.service("b", SERVICE_ROUTED)).connects?.connected ?? 0;
    const flowsBefore = await flowsAtExit();
    for (let check = 0; check < 4; check += 1) {
      expect(await run(ABANDON, address, port)).toBe("open");
      await sleep(PAUSE_MS);
    }
    await server.waitFor(/ECONNRESET|EPIPE/);
    expect(accepted()).toBe(1);
    expect(await run(READ, address, port)).toBe("b'hello'");
    await expect.poll(accepted).toBe(2);
    await expect.poll(flowsAtExit).toBe(flowsBefore + 2);
    await server.end("SIGKILL");
    await sleep(PAUSE_MS);
    expect(await run(ABANDON, address, port)).toBe("closed");
  });

  test("MariaDB does not block a host whose HAProxy checks it", async () => {
    const { world } = pair;
    const errorsAllowed = 4;
    // MariaDB counts errors only for an address that it can resolve.
    const hosts = await world.file("hosts", "10.71.3.1 exit.test\n");
    const database = world.start(
      "server",
      ...["unshare", "--mount", "sh", "-ec", 'mount --bind "$0" /etc/hosts; exec "$@"', hosts],
      "mariadbd",
      ...["--no-defaults", "--user=root", "--skip-grant-tables", "--skip-innodb", "--default-storage-engine=MyISAM"],
      ...[
        `--datadir=${world.folder}`,
        `--socket=${world.folder}/mariadb.sock`,
        `--max-connect-errors=${errorsAllowed}`,
      ],
    );
    await database.waitFor(/ready for connections/);
    const configuration = await world.file(
      "haproxy.cfg",
      `defaults\n timeout connect 9s\n timeout client 9s\n timeout server 9s\n option log-health-checks
      listen database\n bind 127.0.0.1:3306\n server far ${SERVER}:3306 check inter ${PAUSE_MS}\n`,
    );
    const haproxy = world.start("client", "haproxy", "-db", "-n", "20", "-f", configuration);
    await haproxy.waitFor(/Layer4 check passed/);
    await sleep(2 * errorsAllowed * PAUSE_MS);
    await haproxy.end("SIGKILL");
    expect(await run(READ, SERVER, 3306)).toMatch(/-MariaDB/);
    // As a control, the same number of real connections without a login do block the host.
    for (let count = 0; count < errorsAllowed; count += 1) await run(READ, SERVER, 3306);
    await expect.poll(() => run(READ, SERVER, 3306)).toMatch(/is blocked/);
  });

  test("the bytes of a client that has closed reach a server that answers late", async () => {
    const server = await startGreeter(30_004);
    const drop = "chain in { type filter hook input priority 0; tcp sport 7001 drop; }";
    await pair.world.inside("server", "nft", `table inet busy { ${drop}; }`);
    const sent = run(SEND_AND_CLOSE, SERVER, 30_004);
    await server.waitFor(/accepted/);
    await sleep(TIMERS.serverConnectMs + 500);
    await pair.world.inside("server", "nft", "delete table inet busy");
    await sent;
    expect(await server.waitFor(/the message/)).toBe("the message");
  });

  test("a new connection waits through an outage of the path, and its server sees it once", async () => {
    const server = await startGreeter(30_003);
    const drop = 'chain in { type filter hook prerouting priority -500; iifname "wan0" drop; }';
    for (const host of ["a", "b"] as const) await pair.world.inside(host, "nft", `table inet outage { ${drop}; }`);
    // End the links, as their timeout would.
    await pair.world.inside("a", "ss", "-Kt", "dport", "61000");
    const answer = run(READ, SERVER, 30_003);
    await sleep(TIMERS.clientLinkWaitMs + 3000);
    for (const host of ["a", "b"] as const) await pair.world.inside(host, "nft", "delete table inet outage");
    expect(await answer).toBe("b'hello'");
    expect(server.output().match(/accepted/g)).toHaveLength(1);
  });

  test("a new connection is refused if the other gateway's host refuses the links", async () => {
    await pair.process("b").end("SIGTERM");
    await sleep(PAUSE_MS);
    expect(await run(READ, SERVER, 30_003)).toBe("ConnectionRefusedError");
  });
});
