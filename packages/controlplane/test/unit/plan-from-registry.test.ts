import type { LiveRecord, PeerId } from "@arctic/core";
import { Access, type Device, LEVEL, type Network, networksOfDevice, type Policy } from "@arctic/core/access";
import { networkPlanSchema } from "@arctic/dataplane";
import { newClusterId, newIdentity, recordOf } from "@arctic/testkit/agents/records.ts";
import { describe, expect, it } from "vitest";
import { planFromRegistry } from "../../src/host-plan/plan-from-registry.ts";
import type { PlanSource } from "../../src/records/view.ts";

const self = newIdentity();
const target = newIdentity();
const source = newIdentity();
const AT = "2026-01-01T00:00:00.000Z";
const FINGERPRINT = "ab".repeat(32);
const TUNNEL_KEY = "A".repeat(43);

function peerRecord(identity: typeof self, name: string, change = {}): LiveRecord {
  const body = {
    name,
    description: "",
    addresses: ["192.0.2.9:8080", "host.example:8080"],
    api_access: "full",
    cluster_id: newClusterId(),
    tunnel: { public_key: TUNNEL_KEY, port: 51840 },
    pegasus: { port: 61000, tls_fingerprint: FINGERPRINT },
    tls_fingerprint: FINGERPRINT,
    agent_version: "0.9.0",
    level: LEVEL,
    created_at: AT,
    ...change,
  };
  return recordOf(identity, "peer", identity.peerId, JSON.parse(JSON.stringify(body))) as LiveRecord;
}

function service(owner: typeof self, id: string, to: PeerId, change = {}): LiveRecord {
  const body = {
    name: `service ${id.slice(-2)}`,
    target_peer_id: to,
    transport_type: "tcp",
    requires_interface: false,
    fully_transparent: false,
    bandwidth_limit_mbps: 0,
    routes: [{ route_id: 1, priority: 10, dest_cidr: "10.9.0.0/16" }],
    created_at: AT,
    ...change,
  };
  return recordOf(owner, "service", id, body) as LiveRecord;
}

const ID_1 = "svc_01ARZ3NDEKTSV4RRFFQ69G5FA1";
const ID_2 = "svc_01ARZ3NDEKTSV4RRFFQ69G5FA2";

function planWith(services: readonly LiveRecord[], change: Partial<PlanSource> = {}) {
  const records = new Map([
    [target.peerId, peerRecord(target, "target")],
    [source.peerId, peerRecord(source, "source")],
  ]);
  const views = new Map([target, source].map(({ peerId }) => [peerId, member(peerId)]));
  return planFromRegistry({
    self: self.peerId,
    services,
    policy: { access: new Access([], []), approvalOf: () => undefined, requiresApproval: false },
    peerRecord: (peer) => records.get(peer),
    peerView: (peer) => views.get(peer),
    members: [...views.values()],
    reportOf: () => undefined,
    linkEndOf: () => undefined,
    resolved: () => [],
    licenseState: "valid",
    isMember: true,
    agentPort: 8080,
    ...change,
  });
}

function member(peerId: PeerId) {
  const isTarget = peerId === target.peerId;
  return { peerId, standing: "member" as const, provenAddresses: isTarget ? ["192.0.2.1:8443", "name.example:1"] : [] };
}

describe("the plan of a host", () => {
  it("holds an entry for its own service and an exit for one that names it, with the peers of both", () => {
    const plan = planWith([service(source, ID_2, self.peerId), service(self, ID_1, target.peerId)]);
    const announced = { address: "192.0.2.9", port: 8080 };
    expect(plan).toEqual({
      format: 1,
      peer_id: self.peerId,
      peers: [
        {
          peer_id: target.peerId,
          name: "target",
          addresses: ["192.0.2.1", "192.0.2.9"],
          agent_endpoints: [{ address: "192.0.2.1", port: 8443 }, announced],
          ...KEYS,
        },
        { peer_id: source.peerId, name: "source", addresses: ["192.0.2.9"], agent_endpoints: [announced], ...KEYS },
      ].sort((a, b) => (a.peer_id < b.peer_id ? -1 : 1)),
      services: [
        { service_id: ID_1, name: "service A1", role: "entry", peer_id: target.peerId, ...PLAIN },
        { service_id: ID_2, name: "service A2", role: "exit", peer_id: source.peerId, ...PLAIN },
      ],
      cluster_endpoints: [{ address: "192.0.2.1", port: 8443 }],
      agent_ports: [8080],
    });
    expect(networkPlanSchema.safeParse(plan).success).toBe(true);
  });

  it("resolves host names, and adds where a peer's last link came from", () => {
    const change: Partial<PlanSource> = {
      resolved: (name) => (name === "host.example" ? ["192.0.2.30"] : []),
      linkEndOf: () => ({ host: "198.51.100.7", port: 50_000, direction: "in" }),
    };
    const services = [service(self, ID_1, target.peerId)];
    const [peer] = planWith(services, change).peers;
    expect(peer?.addresses).toEqual(["192.0.2.1", "192.0.2.9", "192.0.2.30", "198.51.100.7"]);
    const dialled = planWith(services, {
      ...change,
      linkEndOf: () => ({ host: "198.51.100.7", port: 8080, direction: "out" }),
    });
    expect(dialled.peers[0]?.addresses[0]).toBe("198.51.100.7");
    // The entry must not capture this host's own connection to a member that is known by name.
    expect(dialled.cluster_endpoints).toContainEqual({ address: "198.51.100.7", port: 8080 });
  });

  it("names the relays of a host with services, and all members at a relay", () => {
    const records = (relay: typeof self) => (peer: PeerId) =>
      [self, target, source]
        .filter(({ peerId }) => peerId === peer)
        .map((one) => peerRecord(one, "one", one === relay ? { is_relay: true } : {}))[0];
    const services = [service(self, ID_1, target.peerId)];
    const plan = planWith(services, { peerRecord: records(source) });
    expect(plan.peers.map(({ peer_id, is_relay }) => [peer_id, is_relay])).toEqual(
      [
        [target.peerId, undefined],
        [source.peerId, true],
      ].sort(([a = ""], [b = ""]) => (a < b ? -1 : 1)),
    );
    expect(planWith([], { peerRecord: records(source) }).peers).toEqual([]);
    expect(planWith([], { peerRecord: records(self) })).toMatchObject({ is_relay: true, peers: [{}, {}] });
  });

  it("is the same whatever the order of the records", () => {
    const services = [service(source, ID_2, self.peerId), service(self, ID_1, target.peerId)];
    expect(planWith([...services].reverse())).toEqual(planWith(services));
  });

  it("gives a service its interface with the requested addresses", () => {
    const wished = { requires_interface: true, fully_transparent: true, desired_ipv4_cidr: "192.0.2.77/24" };
    const [entry] = planWith([service(self, ID_1, target.peerId, wished)]).services;
    expect(entry).toMatchObject({ interface: { ipv4_cidr: "192.0.2.77/24" }, fully_transparent: true });
  });

  it("passes on the parent link, and never a name that the data plane would refuse", () => {
    const withParent = (interface_parent: string) =>
      planWith([service(self, ID_1, target.peerId, { requires_interface: true, interface_parent })]).services;
    expect(withParent("eth0.10")).toMatchObject([{ interface: { parent: "eth0.10" } }]);
    expect(withParent("eth0; drop")).toEqual([]);
  });

  it("leaves out services between others, to itself, and exits for strangers", () => {
    const stranger = newIdentity();
    const services = [
      service(source, ID_1, target.peerId),
      service(self, ID_2, self.peerId),
      service(stranger, "svc_01ARZ3NDEKTSV4RRFFQ69G5FA3", self.peerId),
    ];
    expect(planWith(services).services).toEqual([]);
  });

  it("names an id once if two owners use it, its own first", () => {
    const plan = planWith([service(source, ID_1, self.peerId), service(self, ID_1, target.peerId)]);
    expect(plan.services.map(({ role }) => role)).toEqual(["entry"]);
  });

  it.each([
    ["left", /has left the cluster/],
    ["revoked", /was revoked/],
    ["unknown", /not a member/],
  ] as const)("refuses a service whose target is %s, and names no such peer", (standing, reason) => {
    const plan = planWith([service(self, ID_1, target.peerId)], {
      peerView: () => ({ standing, provenAddresses: [] }),
    });
    expect(plan.services[0]?.refuse).toMatch(reason);
    expect(plan.peers).toEqual([]);
  });

  it("refuses everything when the license is suspended or this peer is no longer a member", () => {
    const services = [service(self, ID_1, target.peerId)];
    expect(planWith(services, { licenseState: "suspended" }).services[0]?.refuse).toMatch(/license has expired/);
    expect(planWith(services, { isMember: false }).services[0]?.refuse).toMatch(/has left its cluster or was revoked/);
    expect(planWith(services, { isRestored: true }).services[0]?.refuse).toMatch(/restored from a backup/);
    expect(planWith(services, { licenseState: "read_only" }).services[0]?.refuse).toBeUndefined();
  });

  it("refuses a service to a peer without a data plane", () => {
    const bare = peerRecord(target, "bare", { tunnel: undefined, pegasus: undefined });
    const plan = planWith([service(self, ID_1, target.peerId)], { peerRecord: () => bare });
    expect(plan.services[0]?.refuse).toMatch(/bare runs no data plane/);
  });
});

const KEYS = {
  pegasus: { port: 61000, tls_fingerprint: FINGERPRINT },
  tunnel: { public_key: TUNNEL_KEY, port: 51840 },
};
const PLAIN = {
  fully_transparent: false,
  bandwidth_limit_mbps: 0,
  routes: [{ route_id: 1, priority: 10, dest_cidr: "10.9.0.0/16" }],
};

describe("a plan in a cluster with devices", () => {
  const lan: Network = {
    name: "lan",
    cidr: "192.168.1.0/24",
    as: "10.201.1.0/24",
    peer_ids: [self.peerId],
    groups: [],
    masquerade: false,
  };
  const laptop: Device = {
    name: "laptop",
    peer_id: self.peerId,
    public_key: TUNNEL_KEY,
    address: "10.213.0.7",
    groups: [],
  };

  function planFor(device: Device, routes?: string[]) {
    const issuedFileOf = (() => routes && { routes, dns: [] }) as Policy["issuedFileOf"];
    const devices = [device] as unknown as Policy["devices"];
    const access = new Access([lan, ...networksOfDevice(device)], []);
    const record = peerRecord(target, "target", { devices: { public_key: TUNNEL_KEY, port: 51830 } });
    return planWith([], {
      policy: { access, devices, issuedFileOf, approvalOf: () => undefined, requiresApproval: false },
      peerRecord: (peer) => (peer === target.peerId ? record : undefined),
      resolved: (name) => (name === "vpn.example" ? ["198.51.100.7"] : []),
    });
  }

  it.each([
    [undefined, []],
    ["vpn.example:443", [{ address: "198.51.100.7", port: 443 }]],
    ["10.201.1.1:51830", []],
  ])("exempts their gateway's proven address and the endpoint %s, unless that is in a network", (endpoint, signed) => {
    const plan = planFor({ ...laptop, peer_id: target.peerId, endpoint });
    expect(networkPlanSchema.parse(plan).device_endpoints).toEqual([{ address: "192.0.2.1", port: 51830 }, ...signed]);
  });

  it.each([
    [undefined, undefined],
    [["192.168.1.0/24"], undefined],
    [["10.0.0.0/8", "192.168.0.0/16"], true],
    [["0.0.0.0/0", "::/0"], true],
  ])("shows mapped clients to a device only if its file routes them: %s", (routes, expected) => {
    expect(planFor(laptop, routes).access?.devices?.peers[0]?.sees_mapped).toBe(expected);
  });
});

describe("a metered site", () => {
  const planIfMetered = (metered: PeerId | undefined) => {
    const recordFor = (peer: PeerId) =>
      peerRecord(peer === self.peerId ? self : target, "site", peer === metered ? { is_metered: true } : {});
    return planWith([service(self, ID_1, target.peerId)], { peerRecord: recordFor });
  };

  it("is marked in its own plan and in the plans of its peers", () => {
    const marks = (metered: PeerId | undefined) => {
      const plan = networkPlanSchema.parse(planIfMetered(metered));
      return [plan.is_metered, ...plan.peers.map(({ is_metered }) => is_metered)];
    };
    expect(marks(self.peerId)).toEqual([true, undefined]);
    expect(marks(target.peerId)).toEqual([undefined, true]);
    expect(marks(undefined)).toEqual([undefined, undefined]);
  });
});

describe("a host from before 0.9", () => {
  const planBeside = (change: object) =>
    planWith([service(self, ID_1, target.peerId), service(target, ID_2, self.peerId)], {
      peerRecord: () => peerRecord(target, "target", { level: undefined, is_relay: true, ...change }),
      members: [member(target.peerId)],
    });

  it.each([
    { agent_version: "0.2.0" },
    { agent_version: "0.7.0", features: ["access", "names", "devices", "revocations", "changes", "hosts", "gateway"] },
    { agent_version: "0.8.0", features: ["host-ids"] },
  ])("gets no link and no tunnel, and its services refuse traffic in both directions: $agent_version", (change) => {
    const { peers, services } = planBeside(change);
    expect(peers).toEqual([]);
    expect(services.map(({ refuse }) => refuse)).toEqual(
      Array(2).fill(expect.stringContaining("upgrade it to 0.9 first")),
    );
  });

  it("carries traffic once it runs 0.9", () => {
    const { peers, services } = planBeside({ agent_version: "0.9.0", level: 2 });
    expect(peers).toMatchObject([{ peer_id: target.peerId, is_relay: true }]);
    expect(services.map(({ refuse }) => refuse)).toEqual([undefined, undefined]);
  });
});
