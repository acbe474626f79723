import { afterAll, beforeAll, expect, test } from "vitest";
import { describeUnlessMissing } from "../../../../../test/support/needs.ts";
import { type Pair, startCarryingPair } from "../support/pair.ts";
import { missingForWorld } from "../support/world.ts";

/** Sends one datagram from each of so many ports, in small bursts. */
const SEND = `
import socket, sys, time
first_port, count, server_port = map(int, sys.argv[1:])
for port in range(first_port, first_port + count):
  with socket.socket(type=socket.SOCK_DGRAM) as one:
    one.bind(("", port))
    one.sendto(b"x", ("10.71.3.2", server_port))
  if port % 20 == 0: time.sleep(0.01)
`;
const USUAL_SECONDS = 31;

describeUnlessMissing(await missingForWorld(), "an exit that masquerades UDP", () => {
  let pair: Pair;

  beforeAll(async () => {
    pair = await startCarryingPair();
  });
  afterAll(() => pair?.destroy());

  const send = (firstPort: number, count: number, serverPort: number) =>
    pair.world.inside("client", "python3", "-c", SEND, ...[firstPort, count, serverPort].map(String));
  /** Sends datagrams, and returns the seconds for which the exit keeps the port of the last one. */
  const secondsKept = async (firstPort: number, count: number, serverPort: number): Promise<number | undefined> => {
    await send(firstPort, count, serverPort);
    const flow = `sport=${firstPort + count - 1} dport=${serverPort} `;
    const lines = (await pair.world.inside("b", "conntrack", "-L", "-p", "udp")).split("\n");
    const seconds = lines.find((line) => line.includes(flow))?.split(/ +/)[2];
    return seconds === undefined ? undefined : Number(seconds);
  };

  test("keeps a client's port for longer than the host would", async () => {
    await expect.poll(() => secondsKept(20_000, 1, 5060)).toBeGreaterThan(USUAL_SECONDS);
  });

  test.each([
    ["of a DNS query", 21_000, 1, 53],
    ["that is privileged", 123, 1, 7123],
    ["to a busy server", 22_000, 3000, 1812],
  ])("frees a port %s as soon as the host would", async (_title, firstPort, count, serverPort) => {
    await expect.poll(() => secondsKept(firstPort, count, serverPort)).toBeLessThanOrEqual(USUAL_SECONDS);
  });

  test("has a ruleset that nft can save and load", async () => {
    const saved = await pair.world.inside("b", "nft", "list", "table", "inet", "arctic");
    expect(saved).toContain("ct timeout");
    const [policy = ""] = /ct timeout \w+ {.*?\n\t}/s.exec(saved) ?? [];
    await pair.world.inside(
      "b",
      "nft",
      "--check",
      "-f",
      await pair.world.file("saved.nft", `table inet saved {\n${policy}\n}\n`),
    );
  });
});
