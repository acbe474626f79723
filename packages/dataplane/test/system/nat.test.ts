import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { makeNatWorld, type NatKind, type NatWorld, type Site } from "@arctic/testkit/dataplanes/nat-world.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { afterAll, beforeAll, expect, test } from "vitest";

/** `ARCTIC_NAT=all` tests every pair of NAT kinds, and prints how soon each new service carries traffic. */
const isWhole = process.env.ARCTIC_NAT === "all";
const ALL: readonly NatKind[] = ["open", "restricted", "symmetric", "tcp_only"];

/** If neither host accepts incoming connections, only a relay can connect them. */
const isRelayed = (from: Site, to: Site): boolean => from.kind !== "open" && to.kind !== "open";

/** A NAT admits only UDP packets that it expects, so their source port must be known in advance. */
function isUdpDirect(from: Site, to: Site): boolean {
  const kinds = [from.kind, to.kind];
  if (kinds.includes("tcp_only")) return false;
  return kinds.includes("open") || !kinds.includes("symmetric");
}

describeUnlessMissing(await missingForWorld(), "sites behind NAT", () => {
  let world: NatWorld;
  beforeAll(async () => {
    world = await makeNatWorld(isWhole ? ALL : ["restricted", "tcp_only"], isWhole ? ALL : ["restricted"]);
  });
  afterAll(() => world?.destroy());

  test("carry TCP and UDP to each other, directly or over a relay", { timeout: 600_000 }, async () => {
    for (const from of world.entries) for (const to of world.exits) await tryPair(from, to);
  });

  async function tryPair(from: Site, to: Site): Promise<void> {
    await world.connect(from, to);
    const [tcpMs, udpMs] = await Promise.all([world.answered("tcp", from, to), world.answered("udp", from, to)]);
    const client = world.steadyClient(from, to);
    await client.waitFor(/sending/);
    const relayId = isRelayed(from, to) ? world.relayId : undefined;
    const overLinks = !isUdpDirect(from, to);
    await expect
      .poll(async () => {
        const peer = await world.peerAt(from, to);
        return [from.kind, to.kind, peer?.relay_id, peer?.tunnel?.over_links === true];
      })
      .toEqual([from.kind, to.kind, relayId, overLinks]);
    // The same socket gets answers on the final path. Their number lets the bound below tolerate a pause of 4 s while the
    // path changes.
    const printed = client.output().length;
    await expect.poll(() => client.output().slice(printed)).toMatch(/(answer\n){200}/);
    client.process.kill("SIGTERM");
    const { sent, lost } = JSON.parse(await client.waitFor(/\{.*\}/));
    expect(lost).toBeLessThan(sent / 2);
    if (!isWhole) return;
    const path = `TCP ${Math.round(tcpMs)} ms ${relayId ? "relayed" : "direct"}, UDP ${Math.round(udpMs)} ms`;
    const end = `${overLinks ? "over the links" : "direct"}, ${lost} of ${sent} packets lost`;
    process.stderr.write(`${from.kind} to ${to.kind}: ${path} ${end}\n`);
  }
});
