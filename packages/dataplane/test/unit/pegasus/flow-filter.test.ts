import { describe, expect, test } from "vitest";
import { formatAddress, parseAddress, parseSocketAddress } from "../../../src/base/addresses/cidr.ts";
import { forbiddenKindOf } from "../../../src/base/addresses/forbidden-addresses.ts";
import type { PegasusPlan, PegasusService } from "../../../src/pegasus/contract.ts";
import { Exit, type ExitOptions } from "../../../src/pegasus/ends/exit.ts";
import { createFlowFilter } from "../../../src/pegasus/ends/flow-filter.ts";
import type { HostAddresses } from "../../../src/pegasus/ends/host-addresses.ts";
import { ENDPOINT_KERNEL } from "../../../src/pegasus/ends/kernel-signals.ts";
import type { Flow } from "../../../src/pegasus/flows/flow.ts";
import { MAX_FLOWS } from "../../../src/pegasus/flows/mux.ts";
import type { OpenRequest } from "../../../src/pegasus/frames/frame.ts";
import { EndpointWatch } from "../../../src/pegasus/liveness/endpoint-watch.ts";
import { HalfOpenResets } from "../../../src/pegasus/liveness/half-open-resets.ts";
import { FlowMetrics } from "../../../src/pegasus/metrics/flow-metrics.ts";
import { FairShares } from "../../../src/pegasus/shares/fair-shares.ts";
import type { Limiter } from "../../../src/pegasus/splice/limiter.ts";
import type { SpliceJob } from "../../../src/pegasus/splice/splice.ts";
import { Time } from "./lines/simulated-network.ts";

const SERVICE = "svc_01ARZ3NDEKTSV4RRFFQ69G5FAV";
const PEER = "peer_01ARZ3NDEKTSV4RRFFQ69G5FAA";
const OTHER_PEER = "peer_01ARZ3NDEKTSV4RRFFQ69G5FAB";

const at = (text: string, port: number) => {
  const address = parseAddress(text);
  if (address === undefined) throw new Error(text);
  return { address, port };
};

const flow = (changes: { from?: string; to?: string; port?: number } & Partial<OpenRequest> = {}): OpenRequest => {
  const { from = "10.71.1.2", to = "10.71.3.2", port = 443, ...rest } = changes;
  return {
    serviceId: SERVICE,
    source: at(from, 40000),
    destination: at(to, port),
    transparent: false,
    byInterface: false,
    ...rest,
  };
};

const exit = (changes: Partial<PegasusService> = {}): PegasusService => ({
  serviceId: SERVICE,
  role: "exit",
  peerId: PEER,
  fullyTransparent: false,
  limitBps: 0,
  routes: [{ route_id: 1, priority: 0, source_cidr: "10.71.1.0/24", dest_cidr: "10.71.3.0/24" }],
  ...changes,
});

const peer = (peerId: string, tlsFingerprint: string) => ({ peerId, addresses: [], port: 61000, tlsFingerprint });

interface Context {
  readonly plan: PegasusPlan;
  readonly linkFingerprint: string;
  readonly host: HostAddresses;
}

const context = (services: PegasusService[], changes: Partial<Context> = {}): Context => ({
  plan: { peers: [peer(PEER, "aa"), peer(OTHER_PEER, "bb")], services, clusterPorts: [61000] },
  linkFingerprint: "aa",
  host: {
    isHostAddress: (address) => formatAddress(address) === "10.71.3.1",
    isNeighbour: (address) => formatAddress(address).startsWith("10.71.3."),
  },
  ...changes,
});

const reasonFor = (request: OpenRequest, service = exit(), changes: Partial<Context> = {}) => {
  const { plan, host, linkFingerprint } = context([service], changes);
  const verdict = createFlowFilter(plan, host)(request, linkFingerprint);
  return verdict.type === "carried" ? "allowed" : verdict.reason;
};

describe("the exit allows", () => {
  test("a flow whose peer, source and destination match a service", () => {
    expect(reasonFor(flow())).toBe("allowed");
  });

  test("any source if a route has only a destination, and any destination if it has only a source", () => {
    const toOnly = exit({ routes: [{ route_id: 1, priority: 0, dest_cidr: "10.71.3.0/24" }] });
    expect(reasonFor(flow({ from: "192.0.2.1" }), toOnly)).toBe("allowed");
    const fromOnly = exit({ routes: [{ route_id: 1, priority: 0, source_cidr: "10.71.1.0/24" }] });
    expect(reasonFor(flow({ to: "198.51.100.1" }), fromOnly)).toBe("allowed");
  });

  test("any ordinary destination if the flow came through the service's interface", () => {
    const byInterface = flow({ to: "198.51.100.1", byInterface: true });
    expect(reasonFor(byInterface, exit({ routes: [], interface: { networks: ["10.71.1.0/24"] } }))).toBe("allowed");
    expect(reasonFor(byInterface, exit({ routes: [], interface: { networks: [] } }))).toBe("allowed");
  });
});

describe("the exit denies", () => {
  test.each<[string, string, OpenRequest, PegasusService, Partial<Context>]>([
    ["a service whose entry is here", "does not end here", flow(), exit({ role: "entry" }), {}],
    ["another service's id", "does not end here", flow({ serviceId: "svc_01ARZ3NDEKTSV4RRFFQ69G5FAW" }), exit(), {}],
    ["a flow from another peer", `did not come from ${PEER}`, flow(), exit(), { linkFingerprint: "bb" }],
    ["a service whose peer is not in the plan", "did not come from", flow(), exit({ peerId: "peer_x" }), {}],
    ["a service that refuses its flows", "the license ended", flow(), exit({ refuse: "the license ended" }), {}],
    ["another source", "no route", flow({ from: "10.71.2.2" }), exit(), {}],
    ["another destination", "no route", flow({ to: "10.71.4.2" }), exit(), {}],
    [
      "the source of one route with the destination of another",
      "no route",
      flow({ from: "10.9.0.1" }),
      exit({
        routes: [
          { route_id: 1, priority: 0, source_cidr: "10.9.0.0/16", dest_cidr: "10.8.0.0/16" },
          { route_id: 2, priority: 0, source_cidr: "10.71.1.0/24", dest_cidr: "10.71.3.0/24" },
        ],
      }),
      {},
    ],
    [
      "a route without a source and a destination",
      "no route",
      flow(),
      exit({ routes: [{ route_id: 1, priority: 0 }] }),
      {},
    ],
    ["a transparent flow of a service that is not transparent", "disagree", flow({ transparent: true }), exit(), {}],
    ["a flow without transparency of a transparent service", "disagree", flow(), exit({ fullyTransparent: true }), {}],
    [
      "a flow through an interface that the service does not have",
      "no interface",
      flow({ byInterface: true }),
      exit(),
      {},
    ],
    [
      "a source that is not in the interface's networks",
      "no network",
      flow({ from: "10.9.0.1", byInterface: true }),
      exit({ interface: { networks: ["10.71.1.0/24"] } }),
      {},
    ],
    ["this host itself", "is this host itself", flow({ to: "10.71.3.1" }), exit(), {}],
    [
      "a cluster port of this host, and says that it is one",
      "port 61000 is the cluster's own",
      flow({ to: "10.71.3.1", port: 61000 }),
      exit(),
      {},
    ],
    [
      "this host's own address as the source",
      "source 10.71.3.1 is this host",
      flow({ from: "10.71.3.1" }),
      exit({ routes: [{ route_id: 1, priority: 0, dest_cidr: "10.71.3.0/24" }] }),
      {},
    ],
    [
      "two families",
      "different address families",
      flow({ from: "fd71:1::2" }),
      exit({ routes: [{ route_id: 1, priority: 0, dest_cidr: "10.71.3.0/24" }] }),
      {},
    ],
  ])("%s", (_, reason, request, service, changes) => {
    expect(reasonFor(request, service, changes)).toContain(reason);
  });

  test.each([
    ["169.254.169.254", "a metadata address"],
    ["100.100.100.200", "a metadata address"],
    ["168.63.129.16", "a metadata address"],
    ["192.0.0.192", "a metadata address"],
    ["fd00:ec2::254", "a metadata address"],
    ["fd20:ce::254", "a metadata address"],
    ["fd00:c1::a9fe:a9fe", "a metadata address"],
    ["127.0.0.1", "loopback"],
    ["127.255.0.1", "loopback"],
    ["::1", "loopback"],
    ["0.0.0.0", "unspecified"],
    ["0.1.2.3", "unspecified"],
    ["::", "unspecified"],
    ["169.254.1.1", "link-local"],
    ["fe80::1", "link-local"],
    ["febf::1", "link-local"],
    ["224.0.0.1", "multicast"],
    ["ff02::1", "multicast"],
    ["255.255.255.255", "broadcast"],
    ["240.0.0.1", "reserved"],
    ["::7f00:1", "an IPv4-compatible address"],
    ["64:ff9b::127.0.0.1", "loopback, wrapped in IPv6"],
    ["64:ff9b::169.254.169.254", "a metadata address, wrapped in IPv6"],
    ["64:ff9b::168.63.129.16", "a metadata address, wrapped in IPv6"],
    ["2002:7f00:1::", "loopback, wrapped in IPv6"],
    ["2002:6464:64c8::1", "a metadata address, wrapped in IPv6"],
  ])("%s, which is %s, even if a route covers it", (to, kind) => {
    const everything = exit({
      routes: [{ route_id: 1, priority: 0, dest_cidr: to.includes(":") ? "::/0" : "0.0.0.0/0" }],
    });
    const from = to.includes(":") ? "fd71:1::2" : "10.71.1.2";
    expect(reasonFor(flow({ from, to }), everything)).toContain(`is ${kind}`);
    expect(reasonFor(flow({ from, to, byInterface: true }), exit({ interface: { networks: [] } }))).toContain(
      `is ${kind}`,
    );
  });

  test("an IPv4-mapped destination, which a dual-stack socket would dial as IPv4", () => {
    expect(parseSocketAddress("::ffff:127.0.0.1")).toEqual(parseAddress("127.0.0.1"));
    expect(forbiddenKindOf({ family: 6, value: (0xffffn << 32n) | 0x7f000001n })).toBe("an IPv4-mapped address");
  });
});

test("ordinary addresses are not forbidden", () => {
  for (const text of ["10.0.0.1", "192.168.0.1", "8.8.8.8", "fd71:3::2", "2001:4860::8888", "64:ff9b::8.8.8.8"]) {
    const address = parseAddress(text);
    expect(address && forbiddenKindOf(address), text).toBeUndefined();
  }
});

describe("the host's owner", () => {
  const under = (exitPolicy: PegasusPlan["exitPolicy"], request: OpenRequest, service = exit()) => {
    const asked = context([service]);
    const plan = exitPolicy === undefined ? asked.plan : { ...asked.plan, exitPolicy };
    return reasonFor(request, service, { plan });
  };
  const none = { allowHost: [], allow: [], sources: [] };

  test("can restrict the destinations of all services with exit_allow", () => {
    expect(under({ ...none, allow: ["10.71.3.0/25"] }, flow())).toBe("allowed");
    expect(under({ ...none, allow: ["192.0.2.0/24"] }, flow())).toContain("exit_allow does not list");
  });

  test("can restrict the sources of all services with exit_sources", () => {
    expect(under({ ...none, sources: ["10.71.1.0/24"] }, flow())).toBe("allowed");
    expect(under({ ...none, sources: ["10.99.0.0/16"] }, flow())).toContain("exit_sources does not list");
  });

  test("must allow a transparent service to use addresses from the host's own networks", () => {
    const routes = [{ route_id: 1, priority: 0, dest_cidr: "0.0.0.0/0" }];
    const inItsName = flow({ from: "10.71.3.77", to: "10.71.3.2", transparent: true });
    expect(under(none, inItsName, exit({ routes, fullyTransparent: true }))).toContain(
      "lies in a network of this host",
    );
    const named = { ...none, sources: ["10.71.3.0/24"] };
    expect(under(named, inItsName, exit({ routes, fullyTransparent: true }))).toBe("allowed");
    expect(under(none, { ...inItsName, transparent: false }, exit({ routes }))).toBe("allowed");
  });

  test("can allow single ports of the host's own addresses", () => {
    const lifted = (port: number) => ({ ...none, allowHost: [{ cidr: "10.71.3.1/32", protocol: "tcp", port }] });
    const toHost = flow({ to: "10.71.3.1" });
    expect(under(none, toHost)).toContain("is this host itself");
    expect(under(lifted(toHost.destination.port), toHost)).toBe("allowed");
    expect(under(lifted(toHost.destination.port + 1), toHost)).toContain("is this host itself");
    expect(under({ ...none, allowHost: [{ cidr: "10.71.3.1/32", protocol: "udp" }] }, toHost)).toContain(
      "is this host itself",
    );
  });
});

test("one peer cannot use up the descriptors of a worker, however many sessions it has", () => {
  const OTHER = "svc_01ARZ3NDEKTSV4RRFFQ69G5FAW";
  const jobs: SpliceJob[] = [];
  const routes = [{ route_id: 1, priority: 0, source_cidr: "11.0.0.0/8", dest_cidr: "10.71.3.0/24" }];
  const { plan, host } = context([exit({ routes }), exit({ routes, peerId: OTHER_PEER, serviceId: OTHER })]);
  const own = exitOn(host, (job) => {
    jobs.push(job);
    return { resetBoth: () => {} };
  });
  own.apply(plan);
  let clients = 0n;
  const open = (fingerprint: string, serviceId = SERVICE) => {
    clients += 1n;
    const source = { address: { family: 4, value: 0x0b000000n + clients }, port: 40_000 } as const;
    const resets: string[] = [];
    own.open(
      { reset: (code: string) => resets.push(code) } as unknown as Flow,
      { ...flow({ serviceId }), source },
      fingerprint,
    );
    return resets;
  };
  for (let opened = 0; opened < MAX_FLOWS; opened += 1) open("aa");
  expect([jobs.length, open("aa"), open("bb", OTHER)]).toEqual([MAX_FLOWS, ["overloaded"], []]);
  jobs[0]?.watcher.finished(undefined);
  expect(open("aa")).toEqual([]);
});

describe("an open flow at an exit", () => {
  const routes = [{ route_id: 1, priority: 0, source_cidr: "10.71.1.0/24", dest_cidr: "0.0.0.0/0" }];
  const access = {
    address_sets: [["10.71.1.0/24"], ["0.0.0.0/0"]],
    matches: [{ sources: 0, destinations: 1 }],
    captured: [],
    networks: [{ cidr: "10.71.3.0/24" }],
  };
  const site = { links: [], lans: ["10.71.3.0/24"], port_forwards: ["203.0.113.2"], faults: [] };
  const healthy: PegasusPlan = { ...context([exit({ routes, byRules: true })]).plan, access, site };
  const lostLan = { ...site, faults: [{ cidr: "10.71.3.0/24", code: "no_route" as const, reason: "it is lost" }] };
  const lostUplink = { ...site, lans: [...site.lans, "203.0.113.0/24"], port_forwards: [] };

  /** Opens a flow under the healthy plan. Returns the exit, and the resets of its flows. */
  function openFlow(to: string) {
    const resets: string[] = [];
    const host: HostAddresses = {
      isHostAddress: (one) => formatAddress(one) === "203.0.113.2",
      isNeighbour: () => false,
    };
    const own = exitOn(host, () => ({ resetBoth: (code) => void resets.push(`open: ${code}`) }));
    const open = () =>
      own.open({ reset: (code: string) => resets.push(`new: ${code}`) } as unknown as Flow, flow({ to }), "aa");
    own.apply(healthy);
    open();
    return { own, open, resets };
  }

  test.each([
    ["the host loses the server's LAN", "10.71.3.2", lostLan],
    ["the uplink beside the server loses its default route", "203.0.113.9", lostUplink],
    ["the uplink of a port forward loses its default route", "203.0.113.2", lostUplink],
  ])("stays open while %s, and ends if its rule is deleted meanwhile", (_, to, faulty) => {
    const { own, open, resets } = openFlow(to);
    own.apply({ ...healthy, site: faulty });
    open();
    expect(resets).toEqual(["new: not_admitted"]);
    own.apply({ ...healthy, site: faulty, access: { ...access, matches: [] } });
    expect(resets).toEqual(["new: not_admitted", "open: not_admitted"]);
  });

  test("ends if the exit policy no longer allows it", () => {
    const { own, resets } = openFlow("10.71.3.2");
    own.apply({ ...healthy, exitPolicy: { allowHost: [], allow: ["10.71.4.0/24"], sources: [] } });
    expect(resets).toEqual(["open: not_admitted"]);
  });
});

function exitOn(host: HostAddresses, startSplice: ExitOptions["startSplice"]): Exit {
  return new Exit({
    startSplice,
    hasInnerNamespace: true,
    endpoints: new EndpointWatch(new Time(), ENDPOINT_KERNEL),
    halfOpen: new HalfOpenResets(new Time(), () => {}),
    metrics: new FlowMetrics(),
    shares: new FairShares({ descriptors: 4 * MAX_FLOWS, memoryBytes: 0, divert: () => {}, now: () => 0 }),
    host,
    limitOf: () => undefined as unknown as Limiter,
  });
}
