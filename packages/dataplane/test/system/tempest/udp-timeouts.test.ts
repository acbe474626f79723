import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { type Pair, startCarryingPair } from "@arctic/testkit/dataplanes/pair.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { afterAll, beforeAll, expect, test } from "vitest";

/** Sends two datagrams from each of `count` ports, in small bursts. */
const SEND = `
import socket, sys, time
first_port, count, server_port = map(int, sys.argv[1:])
for port in range(first_port, first_port + count):
  with socket.socket(type=socket.SOCK_DGRAM) as one:
    one.bind(("", port))
    for _ in range(2): one.sendto(b"x", ("10.71.3.2", server_port))
  if port % 20 == 0: time.sleep(0.01)
`;
/** Classifies flows by the conntrack timeout in effect when their second datagram arrives. Linux's default is 30 s. */
const WATCH = `table ip watch {
  set long { type inet_service; flags dynamic; }
  set short { type inet_service; flags dynamic; }
  chain seen {
    type filter hook postrouting priority 500;
    oifname lan0 ct status confirmed ct expiration > 40s add @long { udp dport } accept
    oifname lan0 ct status confirmed add @short { udp dport }
  }
}`;

describeUnlessMissing(await missingForWorld(), "an exit that masquerades UDP", () => {
  let pair: Pair;

  beforeAll(async () => {
    pair = await startCarryingPair();
    await pair.world.inside("b", "nft", "-f", await pair.world.file("watch.nft", WATCH));
  });
  afterAll(() => pair?.destroy());

  /** Sends datagrams, and returns whether a flow to the server's port has had this timeout. */
  const gets = async (timeout: "long" | "short", firstPort: number, count: number, serverPort: number) => {
    await pair.world.inside("client", "python3", "-c", SEND, ...[firstPort, count, serverPort].map(String));
    return new RegExp(`\\b${serverPort}\\b`).test(
      await pair.world.inside("b", "nft", "-n", `list set ip watch ${timeout}`),
    );
  };

  test("keeps a client's port for longer than the host would", async () => {
    await expect.poll(() => gets("long", 20_000, 1, 5060)).toBe(true);
  });

  test.each([
    ["of a DNS query", 21_000, 1, 53],
    ["that is privileged", 123, 1, 7123],
    ["to a busy server", 22_000, 3000, 1812],
  ])("frees a port %s as soon as the host would", async (_title, firstPort, count, serverPort) => {
    await expect.poll(() => gets("short", firstPort, count, serverPort)).toBe(true);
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
