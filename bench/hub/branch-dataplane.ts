import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import type { DataplaneIdentity, NetworkPlan } from "@arctic/dataplane";
import { SET_LINUX_DEFAULTS } from "@arctic/testkit/hosts/namespaces.ts";
import { type IpAddress, parseAddress } from "../../packages/dataplane/src/base/addresses/cidr.ts";
import {
  overlayAddress,
  overlayMac,
  pairVni,
  VXLAN_GATEWAY,
} from "../../packages/dataplane/src/base/addresses/overlay.ts";
import { CLONE_NEWNET, libc } from "../../packages/dataplane/src/base/linux/libc.ts";
import { enterNamespace, openOwnNamespace, type Within } from "../../packages/dataplane/src/base/linux/namespace.ts";
import { createRunner, runnerInside, runOrThrow } from "../../packages/dataplane/src/base/linux/runner.ts";
import { openStateDir } from "../../packages/dataplane/src/base/linux/state-dir.ts";
import { noObservation } from "../../packages/dataplane/src/monitoring/report/observation.ts";
import { RELAY_ENGINE } from "../../packages/dataplane/src/pegasus/contract.ts";
import { MemoryBudget } from "../../packages/dataplane/src/pegasus/flows/memory-budget.ts";
import { PeerNetwork } from "../../packages/dataplane/src/pegasus/paths/peer-network.ts";
import { openLinkIdentity } from "../../packages/dataplane/src/pegasus/workers/identity-store.ts";
import { PLAN_LEVEL } from "../../packages/dataplane/src/plan/contract/gateway-report.ts";
import { allocate, NO_ALLOCATIONS, packetPort } from "../../packages/dataplane/src/plan/desired/allocation.ts";
import type { HostConfig } from "../../packages/dataplane/src/plan/desired/host-info.ts";
import { VXLAN_PORT } from "../../packages/dataplane/src/plan/desired/names.ts";
import { INNER_MTUS, tunnelBytes } from "../../packages/dataplane/src/plan/desired/tunnel.ts";
import { serveControl } from "../../packages/dataplane/src/program/control/control-server.ts";
import { OperationQueue } from "../../packages/dataplane/src/program/operation-queue.ts";
import { initialExitStates, pegasusPlanFrom } from "../../packages/dataplane/src/program/pegasus-plan.ts";
import { TunnelController } from "../../packages/dataplane/src/tempest/tunnel-controller.ts";
import { loadTunnelKey } from "../../packages/dataplane/src/tempest/tunnel-key.ts";
import { UserspaceWireguard } from "../../packages/dataplane/src/tempest/userspace-wireguard.ts";
import { HUB, lanOf } from "./site-plan.ts";
import { askOverLink, type Failure } from "./tcp-request.ts";

/**
 * A branch's data plane, reduced to what the hub sees: Pegasus links, and a wireguard-go that Tempest controls. It has
 * no firewall and no LAN, and generates its requests itself.
 */

export interface BranchDataplane {
  /** Each request waits for the server's echo. */
  askByTcp(limitMs: number): Promise<Failure>;
  askByUdp(limitMs: number): Promise<Failure>;
}

const REQUEST = Buffer.alloc(1000, 7);
/** An agent waits for each observation. The long delay leaves CPU time for the hub. */
const OBSERVE_MS = 10_000;
const EXIT_POLICY = { allowHost: [], hostRules: true, allow: [], sources: [] };

/** Serves the control socket `control.sock` in the folder. */
export async function startBranchDataplane(number: number, folder: string): Promise<BranchDataplane> {
  const linkPort = 20_000 + number;
  const tunnelPort = 30_000 + number;
  const client = `${lanOf(number)}.2`;
  const tunnel = await openTunnel(number, folder, tunnelPort, client);
  const tls = await openLinkIdentity(folder);
  const links = await PeerNetwork.listen({
    identity: tls,
    linkPort,
    worker: 0,
    workers: 1,
    memory: new MemoryBudget(),
    hasFormerWorkers: () => false,
    onConnection: (flow) => flow.reset("connect_refused"),
    onRefused: () => {},
  });
  const identity: DataplaneIdentity = {
    version: "bench",
    tunnel_backend: "userspace",
    relay_engine: RELAY_ENGINE,
    pegasus: { port: linkPort, tls_fingerprint: tls.tlsFingerprint },
    tunnel: { port: tunnelPort, public_key: tunnel.publicKey },
  };
  const host = {
    tunnelPort,
    capturePort: 1,
    isInUserNamespace: true,
    exitPolicy: EXIT_POLICY,
  } as unknown as HostConfig;
  const numbers = { ...NO_ALLOCATIONS, peers: { next: number + 1, taken: {} } };
  let entry: NetworkPlan["services"][number] | undefined;
  const unsupported = () => Promise.reject(new Error("a branch of the benchmark cannot do that"));
  await serveControl(`${folder}/control.sock`, {
    identity,
    apply: async (plan) => {
      links.apply(pegasusPlanFrom(plan, allocate(numbers, plan), initialExitStates(), { host, pegasusPort: linkPort }));
      entry = plan.services.find(({ role }) => role === "entry");
      await tunnel.apply(plan);
      return noObservation(Date.now());
    },
    observe: () => sleep(entry === undefined ? OBSERVE_MS / 2 : OBSERVE_MS, noObservation(Date.now())),
    gateway: () => ({
      links: [],
      lans: [],
      port_forwards: [],
      faults: [],
      probed: { reached: [], missed: [] },
      exit_policy: EXIT_POLICY,
      plan_level: PLAN_LEVEL,
    }),
    repairs: () => [],
    activity: () => ({ peers: [], idle_peer_ids: [], dropped_values: 0 }),
    agentSeen: () => {},
    rotateTunnelKey: unsupported,
    trace: unsupported,
    inspect: unsupported,
    devices: unsupported,
    faults: async () => [],
  });
  const endpoint = (address: string, port: number) => ({ address: parseAddress(address) as IpAddress, port });
  let requests = 0;
  return {
    askByUdp: tunnel.ask,
    askByTcp: async (limitMs) => {
      const hub = entry && links.linksTo(entry.peer_id);
      if (entry === undefined || hub === undefined) return "the branch's plan has no route to the hub";
      requests += 1;
      const request = {
        serviceId: entry.service_id,
        transparent: entry.fully_transparent,
        byInterface: false,
        source: endpoint(client, 10_000 + (requests % 50_000)),
        destination: endpoint(HUB.server, HUB.echoPort),
      };
      return askOverLink(hub, request, REQUEST, limitMs);
    },
  };
}

/** The tunnel to the hub. Its interface and the client's address are in the branch's own namespace. */
async function openTunnel(number: number, folder: string, listenPort: number, client: string) {
  const { path, within } = createNamespace();
  const name = `branch${number}`;
  const runner = createRunner();
  const inner = { path, within, runner: runnerInside(runner, path) };
  await runOrThrow(inner.runner, SET_LINUX_DEFAULTS);
  const state = await openStateDir(folder);
  const key = await loadTunnelKey(`${folder}/tunnel.key`);
  const wireguard = new UserspaceWireguard({ name, runner, inner, onLost: (reason) => console.error(reason) });
  const controller = new TunnelController({ wireguard, state, within, tunnelKey: () => key });
  const queue = new OperationQueue();
  let socket: Socket | undefined;
  const keepPolling = async (): Promise<void> => {
    for (;;) await sleep(controller.pollDelayMs ?? 1000).then(() => queue.add(() => controller.poll()));
  };
  const apply = async ({ peer_id: self, peers: [hub] }: NetworkPlan): Promise<void> => {
    if (hub?.tunnel === undefined) return;
    const own = overlayAddress(self);
    const remote = overlayAddress(hub.peer_id);
    const peer = {
      peerId: hub.peer_id,
      publicKey: hub.tunnel.public_key,
      overlayAddress: remote,
      endpoint: { address: HUB.address, port: hub.tunnel.port },
      alternatives: [{ address: "127.0.0.1", port: packetPort(number + 1) }],
    };
    await controller.start({ name, listenPort, overlayAddress: own, peers: [peer] });
    if (socket !== undefined) return;
    const vxlan = `id ${pairVni(self, hub.peer_id)} local ${own} remote ${remote} dstport ${VXLAN_PORT} nolearning`;
    const lines = [
      `link set ${name} mtu ${tunnelBytes(INNER_MTUS[0])} up`,
      `address add ${own}/128 dev ${name} nodad`,
      `route add ${remote}/128 dev ${name}`,
      `link add name hub0 up address ${overlayMac(self)} type vxlan ${vxlan} dev ${name}`,
      `address add ${client}/32 dev hub0`,
      `neighbour add ${VXLAN_GATEWAY[4]} lladdr ${overlayMac(hub.peer_id)} dev hub0 nud permanent`,
      `route add ${HUB.lan} via ${VXLAN_GATEWAY[4]} dev hub0 onlink`,
    ];
    await runOrThrow(inner.runner, ["ip", "-batch", "-"], `${lines.join("\n")}\n`);
    socket = createSocket({
      type: "udp4",
      // Node creates the socket after this callback has answered.
      lookup: (address, _options, done) => process.nextTick(() => within(() => done(null, address, 4))),
    });
    await once(socket.bind(0, client), "listening");
    void keepPolling();
  };
  const answeredByNumber = new Map<number, () => void>();
  let asked = 0;
  const receive = (bytes: Buffer): void => answeredByNumber.get(bytes.readUInt32BE())?.();
  const ask = async (limitMs: number): Promise<Failure> => {
    if (socket === undefined) return "the branch has no tunnel";
    if (asked === 0) socket.on("message", receive);
    const own = ++asked;
    const bytes = Buffer.from(REQUEST);
    bytes.writeUInt32BE(own);
    socket.send(bytes, HUB.echoPort, HUB.server, () => {});
    const answered = new Promise<Failure>((resolve) => answeredByNumber.set(own, () => resolve(undefined)));
    return Promise.race([answered, sleep(limitMs, "no answer to a datagram")]).finally(() =>
      answeredByNumber.delete(own),
    );
  };
  return { publicKey: key.publicKey, apply: (plan: NetworkPlan) => queue.add(() => apply(plan)), ask };
}

/** A network namespace that ends with this process. */
function createNamespace(): { readonly path: string; readonly within: Within } {
  const outside = openOwnNamespace();
  if (libc().unshare(CLONE_NEWNET) !== 0) throw new Error("cannot create a network namespace");
  const inside = openOwnNamespace();
  enterNamespace(outside);
  const within: Within = (work) => {
    enterNamespace(inside);
    try {
      return work();
    } finally {
      enterNamespace(outside);
    }
  };
  return { path: `/proc/${process.pid}/fd/${inside}`, within };
}
