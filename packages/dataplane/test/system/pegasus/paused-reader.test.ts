import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { type Pair, startPair } from "@arctic/testkit/dataplanes/pair.ts";
import { routed } from "@arctic/testkit/dataplanes/plans.ts";
import { type Child, missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";

/**
 * A sender whose reader pauses must see a closed window, with all of its data acknowledged. A sender with
 * unacknowledged data backs off exponentially instead, and stays silent long after the pause.
 */

const FLOWS = 12;
const WAIT = { timeout: 60_000, interval: 200 };
const MAX_BUFFER_BYTES = 416 * 1024;

/** Usage: `client|server send|read PORT`. A reader starts paused. SIGUSR2 makes it resume, or pause again. */
const PROGRAM = `
  const net = require("node:net");
  const [host, role, port] = process.argv.slice(1);
  const chunk = Buffer.alloc(1 << 20);
  process.setMaxListeners(0);
  function handle(socket) {
    socket.on("error", () => {});
    const send = (error) => error || socket.write(chunk, send);
    if (role === "send") return send();
    socket.pause();
    process.on("SIGUSR2", () => (socket.isPaused() ? socket.resume() : socket.pause()));
  }
  if (host === "server") net.createServer(handle).listen(Number(port), () => console.log("listening"));
  else for (let at = 0; at < ${FLOWS}; at++) setTimeout(() => handle(net.connect(Number(port), "10.71.3.2")), at * 30);
  setInterval(() => {}, 60_000);
`;

describeUnlessMissing(await missingForWorld(), "a reader that pauses", () => {
  let pair: Pair;
  let port = 9_400;
  let programs: Child[] = [];

  beforeAll(async () => {
    pair = await startPair(["--workers", "1"]);
    // BBR paces its packets and rarely fills a window.
    await pair.world.inside("client", "sh", "-c", "ip route replace default via 10.71.1.1 congctl cubic");
    await pair.world.inside("server", "sh", "-c", "ip route replace default via 10.71.3.1 congctl cubic");
    // Large receive buffers would take a long time to fill under a bandwidth limit.
    for (const host of ["client", "server"] as const)
      await pair.world.inside(host, "sh", "-c", "echo 4096 131072 262144 > /proc/sys/net/ipv4/tcp_rmem");
  });
  afterEach(() => Promise.all(programs.map((program) => program.end("SIGKILL"))));
  afterAll(() => pair?.destroy());

  async function limitTo(mbps: number | undefined): Promise<void> {
    const limit = mbps === undefined ? {} : { bandwidth_limit_mbps: mbps };
    await pair.apply([{ ...routed("entry"), ...limit }], [{ ...routed("exit"), ...limit }]);
    await Promise.all([pair.active("a"), pair.active("b")]);
  }

  const listSockets = (): string[] => ["ss", "-HOntoim", "state", "established", `sport = ${port} or dport = ${port}`];

  describe.each([
    ["a download", "server", "b"],
    ["an upload", "client", "a"],
  ] as const)("%s", (_, sender, gateway) => {
    /** Starts the flows, and returns the reader. */
    async function startFlows(): Promise<Child> {
      port += 1;
      const start = (host: "client" | "server"): Child =>
        pair.world.start(host, process.execPath, "-e", PROGRAM, host, host === sender ? "send" : "read", String(port));
      const server = start("server");
      await server.waitFor(/listening/);
      const client = start("client");
      programs = [client, server];
      return sender === "server" ? client : server;
    }

    /**
     * The timer of each sender that has been blocked for a second: `persist` probes a closed window, `on` retransmits.
     */
    async function blockedSenders(): Promise<(string | undefined)[]> {
      const sockets = (await pair.world.inside(sender, ...listSockets())).split("\n");
      return sockets.filter((line) => /lastsnd:\d{4}/.test(line)).map((line) => /timer:\((\w+)/.exec(line)?.[1]);
    }

    const expectClosedWindows = (): Promise<void> =>
      expect.poll(blockedSenders, WAIT).toEqual(Array(FLOWS).fill("persist"));

    /**
     * Uses the median, because a busy machine can make a single sender look distant, which gives that sender a larger
     * buffer.
     */
    async function bufferBytes(): Promise<number | undefined> {
      const sockets = await pair.world.behindVeth(gateway, ...listSockets());
      const sizes = [...sockets.matchAll(/,rb(\d+)/g)].map(([, size]) => Number(size));
      return sizes.sort((a, b) => a - b)[FLOWS / 2];
    }

    test.each([
      ["without a limit", undefined],
      ["with a limit", 30],
    ])("closes the sender's window on a bounded buffer, %s", async (_, mbps) => {
      await limitTo(mbps);
      await startFlows();
      await expectClosedWindows();
      expect(await bufferBytes()).toBeLessThanOrEqual(MAX_BUFFER_BYTES);
    });

    test("closes the sender's window after a new limit has shrunk the buffer", async () => {
      await limitTo(undefined);
      const reader = await startFlows();
      await expectClosedWindows();
      await limitTo(50);
      reader.process.kill("SIGUSR2");
      await expect.poll(bufferBytes, WAIT).toBeLessThan(MAX_BUFFER_BYTES / 2);
      reader.process.kill("SIGUSR2");
      await expectClosedWindows();
    });
  });
});
