import type { PeerView } from "@arctic/core";
import type { NetworkPlan, Observation, ServiceObservation, UplinkObservation } from "@arctic/dataplane";
import { describe, expect, it } from "vitest";
import { LinkReader } from "../../../src/monitoring/link-history/link-reader.ts";

const SERVICES = {
  out: { role: "entry", pegasus: { bytes_in: 1, bytes_out: 2 }, tempest: { bytes_in: 3, bytes_out: 4 } },
  in: { role: "exit", pegasus: { bytes_in: 5, bytes_out: 6 }, tempest: { bytes_in: 7, bytes_out: 8 } },
} as unknown as Record<string, ServiceObservation>;

function readerOf(view: Partial<PeerView>, linksOpen?: number, uplinks?: UplinkObservation[]): LinkReader {
  const peer = { peerId: "peer_a", standing: "member", reachedBy: 1, unreachedBy: [], ...view } as PeerView;
  const link: Observation["peers"][number] | undefined =
    linksOpen === undefined ? undefined : { peer_id: peer.peerId, links_open: linksOpen };
  const planned = Object.keys(SERVICES).map((service_id) => ({ service_id, peer_id: peer.peerId }));
  return new LinkReader({
    otherAgents: () => [peer],
    dataplane: {
      planned: planned as unknown as NetworkPlan["services"],
      uplinks,
      faults: [],
      linkTo: () => link,
      packetsTo: () => undefined,
      observationOf: (id) => SERVICES[id],
    },
  });
}

describe("the reader of links", () => {
  it.each<[string, Partial<PeerView>, number | undefined, boolean | undefined]>([
    ["a connected peer is up", { reachability: "connected" }, undefined, false],
    ["a peer that carries traffic without its agent is up", { reachability: "unreachable", reachedBy: 0 }, 2, false],
    ["a peer that no member reaches is down", { reachability: "unreachable", reachedBy: 0 }, undefined, true],
    [
      "a path that should carry traffic is down, even if others reach the peer",
      { reachability: "unreachable" },
      0,
      true,
    ],
    ["an open link proves nothing once the agent has fallen silent", { reachability: "idle", isSilent: true }, 2, true],
    ["two peers that need no path have no outage", { reachability: "unreachable" }, undefined, undefined],
    ["a peer that was not dialled is unknown", { reachability: "idle" }, undefined, undefined],
  ])("%s", (_, view, linksOpen, isDown) => {
    expect(readerOf(view, linksOpen).read(0)[0]?.isDown).toBe(isDown);
  });

  it("calls a silent agent's path up again when its data plane answers", () => {
    const reader = readerOf({ reachability: "unreachable", isSilent: true }, 2);
    const isDownAfterAnswerAt = (probed_at: string) => {
      Object.assign(SERVICES.out ?? {}, { probed_at });
      return reader.read(0)[0]?.isDown;
    };
    const times = ["2027-01-05T10:00:00.000Z", "2027-01-05T10:00:00.002Z", "2027-01-05T10:00:15.000Z"];
    expect(times.map(isDownAfterAnswerAt)).toEqual([true, true, false]);
  });

  it("counts bytes by their direction on the path, and only from a new observation", () => {
    const reader = readerOf({ reachability: "idle" }, 1);
    expect([...(reader.read(0)[0]?.bytes?.values() ?? [])].flat()).toEqual([1, 2, 3, 4, 6, 5, 8, 7]);
    expect(reader.read(5_000)).toMatchObject([{ isDown: false, bytes: undefined }]);
    expect(reader.read(60_000)).toEqual([]);
  });

  it("does not judge an uplink while no peer answers on any", () => {
    const states = ["up", "tcp_only", "unknown", "down", "missing"];
    const uplinks = states.map((state) => ({ name: state, state, rtt_ms: 9 }) as UplinkObservation);
    const readings = readerOf({ reachability: "idle" }, undefined, uplinks).read(0);
    expect(readings.map(({ key, isDown, rttMs }) => [key, isDown, rttMs])).toEqual([
      ["uplink:up", false, 9],
      ["uplink:tcp_only", false, undefined],
      ["uplink:down", true, undefined],
      ["uplink:missing", true, undefined],
    ]);
  });
});
