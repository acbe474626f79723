import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { type Pair, startPair } from "@arctic/testkit/dataplanes/pair.ts";
import { routed } from "@arctic/testkit/dataplanes/plans.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { afterAll, beforeAll, expect, test } from "vitest";

/** Sends a segment with these TCP flags from the server, for a connection that no gateway knows. */
const SEGMENT = `
import socket, struct, sys
ends = socket.inet_aton("10.71.3.2") + socket.inet_aton(sys.argv[1])
head = struct.pack("!HHIIBBH", 9000, 40000, 1, 1, 0x50, int(sys.argv[2]), 1000)
total = sum(struct.unpack("!14H", ends + struct.pack("!HH", 6, 20) + head))
while total >> 16: total = (total & 0xFFFF) + (total >> 16)
raw = socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_TCP)
raw.sendto(head + struct.pack("!HH", ~total & 0xFFFF, 0), (sys.argv[1], 0))
`;
const SYN = "2";
const ACK = "16";
const FIN_ACK = "17";
const DATAGRAM = `
import socket, sys
sock = socket.socket(type=socket.SOCK_DGRAM)
sock.bind(("", int(sys.argv[2])))
sock.sendto(b"private words", (sys.argv[1], 40000))
`;
/** The host's owner exempts this port from connection tracking. */
const NOTRACK = "table ip site { chain raw { type filter hook prerouting priority raw; udp sport 53 notrack; }; }";
const WATCH = `table ip watch { set seen { type ipv4_addr . inet_proto . inet_service; flags dynamic; };
  chain seen { type filter hook postrouting priority 500; oifname wan0 ip saddr 10.71.3.2 add @seen { ip daddr . meta l4proto . th sport }; }; }`;

describeUnlessMissing(await missingForWorld(), "the exit of a transparent service, with a default route", () => {
  let pair: Pair;

  beforeAll(async () => {
    pair = await startPair();
    await pair.world.inside("b", "sh", "-ec", "sysctl -qw net.ipv4.ip_forward=1; ip route add default via 10.71.2.1");
    await pair.world.inside("b", "nft", `${WATCH}; ${NOTRACK}`);
    await pair.apply(
      [{ ...routed("entry"), fully_transparent: true }],
      [{ ...routed("exit"), fully_transparent: true }],
    );
  });
  afterAll(() => pair?.destroy());

  test("drops a reply to a far client that it does not know, and forwards other packets as before", async () => {
    const send = (...args: string[]) => pair.world.inside("server", "python3", "-c", ...args);
    const seen = async () =>
      (await pair.world.inside("b", "nft", "-n", "list set ip watch seen")).match(/[\d.]+ \. \d+ \. \d+/g)?.sort();
    for (const to of ["10.71.1.2", "192.0.2.9"]) {
      for (const flags of [FIN_ACK, ACK]) await send(SEGMENT, to, flags);
      for (const port of ["53", "5060"]) await send(DATAGRAM, to, port);
    }
    const others = ["192.0.2.9 . 17 . 5060", "192.0.2.9 . 17 . 53", "192.0.2.9 . 6 . 9000"];
    await expect.poll(seen).toEqual(others);
    // A connection that the server opens is not a reply.
    await send(SEGMENT, "10.71.1.2", SYN);
    await expect.poll(seen).toEqual(["10.71.1.2 . 6 . 9000", ...others]);
  });
});
