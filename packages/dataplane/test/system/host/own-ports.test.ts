import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { type Pair, startPair } from "@arctic/testkit/dataplanes/pair.ts";
import { PEER_A, planOf } from "@arctic/testkit/dataplanes/plans.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { afterAll, beforeAll, expect, test } from "vitest";

/** Sends to another site's server from ports that the kernel chooses, and prints how many different ports it got. */
const SEND = `
import socket, sys
ports = set()
for _ in range(60):
    with socket.socket(type=socket.SOCK_STREAM if sys.argv[1] == "tcp" else socket.SOCK_DGRAM) as sock:
        sock.setblocking(False)
        sock.bind(("", 0))
        ports.add(sock.getsockname()[1])
        try:
            sock.connect(("10.71.3.2", 9000))
            sock.send(b"private words")
        except OSError:
            pass
print(len(ports))
`;
const WATCH = `table ip watch { set seen { type inet_proto . inet_service; flags dynamic; };
  chain seen { type filter hook postrouting priority 500; oifname wan0 ip daddr 10.71.3.2 add @seen { meta l4proto . th sport }; }; }`;
const RESERVED_PORTS = "net.ipv4.ip_local_reserved_ports";

describeUnlessMissing(await missingForWorld(), "a gateway that does not listen on all of Arctic's ports", () => {
  let pair: Pair;
  const onGateway = (...command: string[]) => pair.world.inside("a", ...command);
  const reservedPorts = async () => (await onGateway("sysctl", "-n", RESERVED_PORTS)).trim();

  beforeAll(async () => {
    pair = await startPair();
    await onGateway("sh", "-ec", `ip route add default via 10.71.2.2; sysctl -qw ${RESERVED_PORTS}=40000-40010,51839`);
    await onGateway("nft", WATCH);
    // No rule concerns this gateway, so it has no tunnel. No agent runs either.
    await pair.client("a").apply({
      ...planOf(PEER_A, [], []),
      access: {
        address_sets: [],
        matches: [],
        captured: [{ dest_cidr: "10.71.3.0/24" }],
        networks: [{ cidr: "10.71.1.0/24" }],
      },
    });
  });
  afterAll(() => pair?.destroy());

  test.each([
    ["the tunnel's", "udp", 51_840],
    ["the uplink probes'", "udp", 61_099],
    ["the agent's", "tcp", 8_080],
  ])("never gives %s port to a program, whose packets would leave in the clear", async (_, protocol, port) => {
    await onGateway("sysctl", "-qw", `net.ipv4.ip_local_port_range=${port - 4} ${port + 5}`);
    expect(Number(await onGateway("python3", "-c", SEND, protocol))).toBeGreaterThan(1);
    expect(await onGateway("nft", "-n", "list set ip watch seen")).not.toContain("elements");
  });

  test("keeps the owner's reserved ports, and restores them when it stops", async () => {
    expect(await reservedPorts()).toBe("8080,40000-40010,51839-51840,61000,61099-61100");
    await pair.process("a").end("SIGTERM");
    expect(await reservedPorts()).toBe("40000-40010,51839");
  });
});
