import { createSocket } from "node:dgram";
import { once } from "node:events";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { PEER_A, PEER_B, planOf } from "@arctic/testkit/dataplanes/plans.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { expect, onTestFinished, test } from "vitest";
import { UdpProbes } from "../../../src/paths/uplinks/udp-probes.ts";
import { encodeStun } from "../../../src/pegasus/paths/stun.ts";
import { TunnelSocket } from "../../../src/pegasus/paths/tunnel-socket.ts";
import { STUN_PORT, UPLINK_PROBE_PORT } from "../../../src/plan/desired/allocation.ts";
import { type TestNamespace, testNamespace } from "./namespace.ts";

/** The routes would choose the client's own address as the source of a reply. */
const ADDRESSES = [
  { client: "192.0.2.1", dialled: "192.0.2.99" },
  { client: "2001:db8::1", dialled: "2001:db8::99" },
];

async function clientAt(address: string, { shell, within }: TestNamespace) {
  const addresses = ADDRESSES.flatMap(({ client, dialled }) => [client, dialled]);
  const adding = addresses.map((one) => `ip address add ${one} dev lo ${one.includes(":") ? "nodad" : ""}`);
  await shell(`ip link set lo up; ${adding.join("; ")}`);
  const isIpv6 = address.includes(":");
  const socket = createSocket({
    type: isIpv6 ? "udp6" : "udp4",
    // Node creates the socket when this lookup completes.
    lookup: (name, _options, done) => process.nextTick(() => within(() => done(null, name, isIpv6 ? 6 : 4))),
  });
  onTestFinished(() => void socket.close());
  await once(socket.bind(0, address), "listening");
  const receive = async () => {
    const [bytes, sender] = await once(socket, "message");
    return { bytes: bytes as Buffer, source: sender.address as string };
  };
  return { socket, receive };
}

describeUnlessMissing(await missingForWorld(), "a socket on the wildcard address", () => {
  test.each(ADDRESSES)("answers STUN from $dialled", async ({ client, dialled }) => {
    const host = await testNamespace();
    const { socket, receive } = await clientAt(client, host);
    const server = host.within(() => new TunnelSocket(STUN_PORT, () => true));
    onTestFinished(() => server.close());
    socket.send(encodeStun({ type: "request", id: "ab".repeat(12) }), STUN_PORT, dialled);
    expect((await receive()).source).toBe(dialled);
  });

  test.each(ADDRESSES)("answers and sends probes from $dialled while the host has it", async ({ client, dialled }) => {
    const host = await testNamespace();
    const { socket, receive } = await clientAt(client, host);
    const probes = new UdpProbes({ answersAt: () => true, countsFor: () => ({ tunnel: 0, isBackup: false }) });
    onTestFinished(() => probes.close());
    host.within(() => probes.follow(planOf(PEER_A, [{ peer_id: PEER_B, name: "b", addresses: [] }], [])));
    const probeClient = () => {
      probes.ask({ to: { address: client, port: socket.address().port }, peerId: PEER_A, isCounted: true }, () => {});
      return receive();
    };
    // This probe carries the host's own peer id, so the client can send it back as the client's own probe.
    const first = await probeClient();
    expect(first.source).toBe(client);
    socket.send(first.bytes, UPLINK_PROBE_PORT, dialled);
    expect((await receive()).source).toBe(dialled);
    expect((await probeClient()).source).toBe(dialled);
    await host.shell(`ip address flush dev lo to ${dialled}`);
    expect((await probeClient()).source).toBe(client);
  });
});
