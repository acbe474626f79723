import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { programArguments } from "@arctic/testkit/base/programs.ts";
import { type Pair, startPair } from "@arctic/testkit/dataplanes/pair.ts";
import { routed, SERVICE_ROUTED } from "@arctic/testkit/dataplanes/plans.ts";
import { type Child, missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { afterAll, beforeAll, expect, test } from "vitest";

/** Real WireGuard between two data planes. */
const WAIT = { timeout: 30_000, interval: 200 };
const OVERLAP_S = 2;
const SERVER = "10.71.3.2";
const PING_MS = 50;
/** A busy machine may lose a handshake, which WireGuard repeats after five seconds. */
const LONGEST_PAUSE_MS = 8_000;

let pair: Pair;
let pings: Child;

describeUnlessMissing(await missingForWorld(), "the tunnel's keys", () => {
  beforeAll(async () => {
    pair = await startPair(["--tunnel-key-overlap", String(OVERLAP_S)]);
    await announced();
    await pair.active("a");
    pings = pair.world.start("client", "ping", "-n", "-i", String(PING_MS / 1000), SERVER);
    await pings.waitFor(/bytes from/);
  });
  afterAll(() => pair?.destroy());

  test.each([
    ["the entry's", ["a"]],
    ["the exit's", ["b"]],
    ["both at once", ["a", "b"]],
  ] as const)("change, %s, and the tunnel keeps carrying", async (_, hosts) => {
    const answeredBefore = answered().length;
    const before = await Promise.all(hosts.map((host) => runningKey(host)));
    const next = await Promise.all(
      hosts.map(async (host) => (await pair.client(host).rotateTunnelKey()).tunnel.public_key),
    );
    expect(next).not.toEqual(before);
    await announced();
    await expect.poll(() => Promise.all(hosts.map((host) => runningKey(host))), WAIT).toEqual(next);
    for (const host of ["a", "b"] as const) await expect.poll(() => peersOf(host), WAIT).toHaveLength(1);
    // The old keys are gone, so further replies have used the new keys.
    const printed = pings.output().length;
    await expect.poll(() => pings.output().slice(printed), WAIT).toContain("bytes from");
    expect(longestGap(answered().slice(answeredBefore - 1)) * PING_MS).toBeLessThan(LONGEST_PAUSE_MS);
    for (const host of ["a", "b"] as const) expect((await pair.service(host, SERVICE_ROUTED)).state).toBe("active");
  });

  test("a command announces a next key", async () => {
    const before = (await pair.client("a").identity()).tunnel.public_key;
    const argv = [
      ...programArguments("arctic-dataplane"),
      "rotate-tunnel-key",
      "--control-socket",
      `${pair.world.folder}/a.sock`,
    ];
    const { stdout } = await promisify(execFile)(process.execPath, argv);
    const after = (await pair.client("a").identity()).tunnel.public_key;
    expect(stdout).toBe(`${after} is announced as the tunnel's next key\n`);
    expect(after).not.toBe(before);
    await announced();
    await expect.poll(() => runningKey("a"), WAIT).toBe(after);
    await expect.poll(() => peersOf("b"), WAIT).toHaveLength(1);
  });

  test("a peer that starts during a rotation uses the current key", async () => {
    await pair.process("a").end("SIGTERM");
    await pair.restart("a", ["--tunnel-key-overlap", "600"]);
    await announced();
    const before = await runningKey("a");
    await pair.client("a").rotateTunnelKey();
    await announced();
    expect(await runningKey("a")).toBe(before);
    await pair.process("b").end("SIGKILL");
    await pair.restart("b");
    await announced();
    await pair.active("b");
    expect((await pair.pingAtOnce(SERVER)).match(/bytes from/g)?.length).toBe(3);
    expect(await runningKey("a")).toBe(before);
    expect((await peersOf("b")).length).toBe(2);
  });
});

/** The sequence numbers of the answered pings. */
const answered = (): number[] => [...pings.output().matchAll(/icmp_seq=(\d+) ttl/g)].map(([, one]) => Number(one));

/** The largest number of consecutive pings that got no answer. */
const longestGap = (sequence: readonly number[]): number =>
  Math.max(0, ...sequence.map((one, at) => one - (sequence[at - 1] ?? one) - 1));

/** Puts each host's announced identity into the other host's plan, as the agents do. */
const announced = (): Promise<void> => pair.apply([routed("entry")], [routed("exit")]);

const show = (host: "a" | "b"): Promise<string[]> => {
  const pid = pair.process(host).process.pid;
  // The socket of wireguard-go is in the data plane's own mount namespace.
  return promisify(execFile)("nsenter", ["-t", String(pid), "-m", "-n", "wg", "show", "tempest0", "dump"]).then(
    ({ stdout }) => stdout.trim().split("\n"),
  );
};
const peersOf = async (host: "a" | "b"): Promise<string[]> => (await show(host)).slice(1);
const runningKey = async (host: "a" | "b"): Promise<string> =>
  Buffer.from((await show(host))[0]?.split("\t")[1] ?? "", "base64").toString("base64url");
