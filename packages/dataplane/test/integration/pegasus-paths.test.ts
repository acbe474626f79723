import { createSocket } from "node:dgram";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { afterEach, describe, expect, test, vi } from "vitest";
import { parseAddress } from "../../src/base/addresses/cidr.ts";
import type { PegasusPeer, PegasusPlan, PegasusService } from "../../src/pegasus/contract.ts";
import type { Flow } from "../../src/pegasus/flows/flow.ts";
import { MemoryBudget } from "../../src/pegasus/flows/memory-budget.ts";
import type { Mux } from "../../src/pegasus/flows/mux.ts";
import { Session } from "../../src/pegasus/flows/session.ts";
import { reverseRestMs } from "../../src/pegasus/flows/timers.ts";
import type { OpenRequest } from "../../src/pegasus/frames/frame.ts";
import { createTlsIdentity, type TlsIdentity } from "../../src/pegasus/link/certificate.ts";
import { systemNetwork } from "../../src/pegasus/link/system-network.ts";
import { PeerNetwork } from "../../src/pegasus/paths/peer-network.ts";
import { RelayClient } from "../../src/pegasus/paths/relay-client.ts";
import { dialPeer } from "../../src/pegasus/peers/dial.ts";
import { RetryQueue } from "../../src/pegasus/peers/retry-queue.ts";
import { freePort } from "./pegasus/splice-world.ts";

const cleanUps: (() => void)[] = [];
afterEach(() => {
  for (const cleanUp of cleanUps.splice(0).reverse()) cleanUp();
});

const SERVICE_ID = "svc_01ARZ3NDEKTSV4RRFFQ69G5FAV";
const loopback = parseAddress("127.0.0.1");
if (loopback === undefined) throw new Error("no address");
const endpoint = { address: loopback, port: 1 };
const REQUEST: OpenRequest = {
  serviceId: SERVICE_ID,
  source: endpoint,
  destination: endpoint,
  transparent: false,
  byInterface: false,
};

interface Host {
  readonly peer: PegasusPeer;
  readonly identity: TlsIdentity;
  readonly workers: readonly PeerNetwork[];
  readonly refusals: string[];
  apply(plan: PegasusPlan): void;
  close(): void;
}

/**
 * Starts a host's links on loopback. The host echoes the data of its flows. If the host has a predecessor, it reuses
 * the predecessor's key and port.
 */
async function startHost(letter: string, count = 1, predecessor?: Host): Promise<Host> {
  const identity = predecessor?.identity ?? createTlsIdentity();
  const linkPort = predecessor?.peer.port ?? (await freePort());
  const refusals: string[] = [];
  const workers: PeerNetwork[] = [];
  for (let worker = 0; worker < count; worker += 1) {
    const paths = await PeerNetwork.listen({
      identity,
      linkPort,
      worker,
      workers: count,
      memory: new MemoryBudget(),
      hasFormerWorkers: () => false,
      onConnection: echo,
      onRefused: (reason) => void refusals.push(reason),
    });
    workers.push(paths);
  }
  const close = () => {
    for (const paths of workers) {
      paths.stopListening();
      paths.close("the test is over");
    }
  };
  cleanUps.push(close);
  const apply = (plan: PegasusPlan) => {
    for (const paths of workers) paths.apply(plan);
  };
  const peer = { peerId: `peer_${letter}`, addresses: ["127.0.0.1"], port: linkPort };
  return {
    identity,
    workers,
    refusals,
    apply,
    close,
    peer: { ...peer, tlsFingerprint: identity.tlsFingerprint },
  };
}

function echo(flow: Flow): void {
  flow.attach({
    accepted: () => {},
    data: (bytes) => {
      flow.write(Buffer.from(bytes));
      flow.consume(bytes.length);
    },
    ended: () => flow.end(),
    reset: () => {},
    writable: () => {},
  });
  flow.accept();
}

const service = (role: PegasusService["role"], { peerId }: PegasusPeer): PegasusService => ({
  serviceId: SERVICE_ID,
  role,
  peerId,
  fullyTransparent: false,
  limitBps: 0,
  routes: [],
});

/** The same peer without any address. */
const hidden = (peer: PegasusPeer): PegasusPeer => ({ ...peer, addresses: [] });
const asRelay = (peer: PegasusPeer): PegasusPeer => ({ ...peer, isRelay: true });

const planOf = (plan: Partial<PegasusPlan>): PegasusPlan => ({ peers: [], services: [], clusterPorts: [], ...plan });

const linksTo = ({ workers }: Host, { peer }: Host, worker = 0) => workers[worker]?.linksTo(peer.peerId);

const muxTo = (from: Host, to: Host, waitMs = 20_000, worker = 0): Promise<Mux | undefined> =>
  new Promise((resolve) => linksTo(from, to, worker)?.whenUp(waitMs, resolve));

/** Opens a flow. `ask` sends bytes and resolves with the reply, once the same number of bytes has come back. */
function openFlow(mux: Mux | undefined) {
  const flow = mux?.open(REQUEST);
  if (flow === undefined) throw new Error("there is no link");
  let received = Buffer.alloc(0);
  let notify = (): void => {};
  const resets: string[] = [];
  flow.attach({
    accepted: () => {},
    data: (bytes) => {
      received = Buffer.concat([received, bytes]);
      flow.consume(bytes.length);
      notify();
    },
    ended: () => {},
    reset: (code) => void resets.push(code),
    writable: () => {},
  });
  return {
    resets,
    ask: async (bytes: Buffer): Promise<Buffer> => {
      received = Buffer.alloc(0);
      flow.write(bytes);
      while (received.length < bytes.length) await new Promise<void>((resolve) => (notify = resolve));
      return received;
    },
  };
}

/** Two hosts that do not know each other's addresses, and relays that both hosts know. */
async function startHidden(relays: readonly Host[], workers = 1) {
  const entry = await startHost("A", workers);
  const exit = await startHost("B");
  const known = relays.map(({ peer }) => asRelay(peer));
  const relayPlan = planOf({ isRelay: true, peers: [entry.peer, exit.peer].map(hidden) });
  for (const relay of relays) relay.apply(relayPlan);
  entry.apply(planOf({ services: [service("entry", exit.peer)], peers: [hidden(exit.peer), ...known] }));
  exit.apply(planOf({ services: [service("exit", entry.peer)], peers: [hidden(entry.peer), ...known] }));
  return { entry, exit, known, relayPlan };
}

describe("two hosts that cannot dial each other", () => {
  test("are connected by a relay, and a flow moves to the direct path when there is one", async () => {
    const relay = await startHost("R");
    const { entry, exit, known } = await startHidden([relay]);
    const flow = openFlow(await muxTo(entry, exit));
    const links = linksTo(entry, exit);
    expect([links?.relayId, links?.path]).toEqual([relay.peer.peerId, undefined]);
    const bytes = Buffer.alloc(3_000_000, "relayed");
    expect((await flow.ask(bytes)).equals(bytes)).toBe(true);
    const pathAtExit = () => exit.workers[0]?.servedCounts.map(({ peerId, relayId }) => [peerId, relayId]);
    expect(pathAtExit()).toEqual([[entry.peer.peerId, relay.peer.peerId]]);

    entry.apply(planOf({ services: [service("entry", exit.peer)], peers: [exit.peer, ...known] }));
    await expect.poll(() => links?.relayId, { timeout: 20_000 }).toBeUndefined();
    await expect.poll(pathAtExit, { timeout: 60_000 }).toEqual([[entry.peer.peerId, undefined]]);
    expect((await flow.ask(bytes)).equals(bytes)).toBe(true);
    expect(flow.resets).toEqual([]);
  });

  test("send bulk data in many flows at once, without errors on their links to the relay", async () => {
    const relay = await startHost("R");
    const { entry, exit } = await startHidden([relay]);
    const mux = await muxTo(entry, exit);
    const closed = vi.spyOn(Session.prototype, "close");
    cleanUps.push(() => closed.mockRestore());
    const flows = Array.from({ length: 12 }, () => openFlow(mux));
    const answers = flows.map(async ({ ask }, number) => {
      for (const length of [1_000_000, 70, 300_001, 5_000, 2_000_000]) {
        const bytes = Buffer.alloc(length, `flow ${number} `);
        expect((await ask(bytes)).equals(bytes)).toBe(true);
      }
    });
    await Promise.all(answers);
    expect(closed.mock.calls).toEqual([]);
  });

  test("continue over another relay when theirs dies", async () => {
    const relays = [await startHost("R"), await startHost("S")];
    const { entry, exit } = await startHidden(relays);
    const flow = openFlow(await muxTo(entry, exit));
    await flow.ask(Buffer.from("before"));
    const used = linksTo(entry, exit)?.relayId;
    relays.find(({ peer }) => peer.peerId === used)?.close();
    expect((await flow.ask(Buffer.from("after"))).toString()).toBe("after");
    expect(flow.resets).toEqual([]);
  });

  test("meet in one worker of a relay, however many workers each host has", async () => {
    const { entry, exit } = await startHidden([await startHost("R", 3)], 2);
    for (const worker of [0, 1]) {
      const flow = openFlow(await muxTo(entry, exit, 20_000, worker));
      expect((await flow.ask(Buffer.from("a question"))).toString()).toBe("a question");
    }
  });

  test("keep their flows when the relay's data plane is replaced, and find each other at the next one", async () => {
    const relay = await startHost("R");
    const { entry, exit, relayPlan } = await startHidden([relay]);
    const flow = openFlow(await muxTo(entry, exit));
    await flow.ask(Buffer.from("before"));
    const next = await startHost("R", 1, relay);
    next.apply(relayPlan);
    for (const paths of relay.workers) paths.retire();
    expect((await flow.ask(Buffer.from("meanwhile"))).toString()).toBe("meanwhile");
    relay.close();
    expect((await flow.ask(Buffer.from("after"))).toString()).toBe("after");
    expect(flow.resets).toEqual([]);
  });

  test("are not connected by a host whose owner does not let it relay, nor to a host that is not a member", async () => {
    const relay = await startHost("R");
    const { entry, exit } = await startHidden([relay]);
    relay.apply(planOf({ isRelay: true, peers: [hidden(entry.peer)] }));
    expect(await muxTo(entry, exit, 1500)).toBeUndefined();
    await expect.poll(() => relay.refusals).toContain("a peer asked this relay for a host that is not a member");
    relay.apply(planOf({ peers: [entry.peer, exit.peer].map(hidden) }));
    expect(await muxTo(entry, exit, 1500)).toBeUndefined();
    await expect.poll(() => relay.refusals).toContain("this host does not relay for other peers");
  });
});

test("a host that cannot be dialled gets new flows after either data plane is replaced under an open flow", async () => {
  const delays = vi.spyOn(RetryQueue.prototype, "after");
  cleanUps.push(() => delays.mockRestore());
  const [hub, branch] = [await startHost("hub"), await startHost("branch")];
  const hubPlan = planOf({ peers: [hidden(branch.peer)], services: [service("entry", branch.peer)] });
  const branchPlan = planOf({ peers: [hub.peer], services: [service("exit", hub.peer)] });
  hub.apply(hubPlan);
  branch.apply(branchPlan);
  const flows = [openFlow(await muxTo(hub, branch))];
  await expect.poll(() => delays.mock.calls.map(([delayMs]) => delayMs)).toContain(reverseRestMs);

  const nextHub = await startHost("hub", 1, hub);
  nextHub.apply(hubPlan);
  hub.workers[0]?.retire();
  const mux = await muxTo(nextHub, branch, 60_000);
  flows.push(openFlow(mux));

  (await startHost("branch", 1, branch)).apply(branchPlan);
  branch.workers[0]?.retire();
  await expect.poll(() => linksTo(nextHub, branch)?.mux === mux).toBe(false);
  flows.push(openFlow(await muxTo(nextHub, branch)));
  for (const flow of flows) expect(String(await flow.ask(Buffer.from("hello")))).toBe("hello");
});

test("a retired worker does not dial a peer that has no flows there", async () => {
  const delays = vi.spyOn(RetryQueue.prototype, "after");
  let dials = 0;
  const branch = createServer((socket) => {
    dials += 1;
    socket.destroy();
  });
  cleanUps.push(
    () => delays.mockRestore(),
    () => branch.close(),
  );
  await once(branch.listen(0, "127.0.0.1"), "listening");
  const peer = {
    peerId: "peer_branch",
    addresses: ["127.0.0.1"],
    port: (branch.address() as AddressInfo).port,
    tlsFingerprint: "ab".repeat(32),
  };
  const hub = await startHost("hub");
  hub.workers[0]?.retire();
  hub.apply(planOf({ peers: [peer], services: [service("exit", peer)] }));
  // Each turn of the dialer schedules the next.
  await expect.poll(() => delays.mock.calls.length).toBeGreaterThanOrEqual(3);
  expect(dials).toBe(0);
});

test("the tunnel's packets travel over the links if UDP does not pass, also after the two ends change roles", async () => {
  const entry = await startHost("A");
  const exit = await startHost("B");
  const atEntry = createSocket("udp4");
  const atExit = createSocket("udp4");
  for (const socket of [atEntry, atExit]) {
    socket.bind(0, "127.0.0.1");
    await once(socket, "listening");
    cleanUps.push(() => socket.close());
  }
  // The ports must be free for UDP, and must differ.
  const spares = [createSocket("udp4"), createSocket("udp4")] as const;
  for (const spare of spares) await once(spare.bind(0, "127.0.0.1"), "listening");
  const entryPort = spares[0].address().port;
  const exitPort = spares[1].address().port;
  await Promise.all(spares.map((spare) => once(spare.close(), "close")));
  const apply = (first: "entry" | "exit", second: "entry" | "exit") => {
    entry.apply(
      planOf({
        services: [service(first, exit.peer)],
        tunnelPort: atEntry.address().port,
        peers: [{ ...exit.peer, packetPort: entryPort }],
      }),
    );
    exit.apply(
      planOf({
        services: [service(second, entry.peer)],
        tunnelPort: atExit.address().port,
        peers: [{ ...entry.peer, packetPort: exitPort }],
      }),
    );
  };
  apply("entry", "exit");
  atEntry.send("a handshake", entryPort, "127.0.0.1");
  const [asked, from] = await once(atExit, "message");
  expect([String(asked), from.port]).toEqual(["a handshake", exitPort]);
  atExit.send("its answer", from.port, "127.0.0.1");
  expect(String((await once(atEntry, "message"))[0])).toBe("its answer");

  apply("exit", "entry");
  const sending = setInterval(() => atExit.send("a probe", exitPort, "127.0.0.1"), 100);
  cleanUps.push(() => clearInterval(sending));
  expect(String((await once(atEntry, "message"))[0])).toBe("a probe");
});

test("a dial fails normally if the links to its relay are gone, as in a retired worker", async () => {
  const { identity, peer } = await startHost("a");
  const client = new RelayClient({
    identity,
    relay: peer,
    links: () => undefined,
    isListening: () => false,
    accept: () => {},
  });
  const viaRelays = [client.attemptTo(peer.tlsFingerprint)];
  const network = systemNetwork(identity);
  const result = await new Promise((resolve) => dialPeer(hidden(peer), { network, viaRelays }, resolve));
  expect(result).toEqual({ error: "the relay peer_a: no link to it" });
});

describe("several lines", () => {
  const first = { name: "first", addresses: ["127.0.0.2"] };
  const second = { name: "second", addresses: ["127.0.0.3"] };
  const bytes = Buffer.alloc(2_000_000, "some bytes");

  test.each(["entry", "exit"])("of the %s get a link each, and a flow outlives the loss of one", async (owner) => {
    const entry = await startHost("A");
    const exit = await startHost("B");
    const use = (uplinks: (typeof first)[]) => {
      const [ofEntry, ofExit] = owner === "entry" ? [{ uplinks }, {}] : [{}, { uplinks }];
      exit.apply(planOf({ peers: [entry.peer], services: [service("exit", entry.peer)], ...ofExit }));
      const peers = [{ ...exit.peer, addresses: ["127.0.0.2", "127.0.0.3"] }];
      entry.apply(planOf({ peers, services: [service("entry", exit.peer)], ...ofEntry }));
    };
    use([first, second]);
    const flow = openFlow(await muxTo(entry, exit));
    await expect.poll(() => linksTo(entry, exit)?.openCount, { timeout: 30_000 }).toBe(3);
    const answer = flow.ask(bytes);
    use([second]);
    expect((await answer).equals(bytes)).toBe(true);
    expect((await flow.ask(bytes)).equals(bytes)).toBe(true);
    use([first, second]);
    await expect.poll(() => linksTo(entry, exit)?.openCount, { timeout: 60_000 }).toBe(3);
    expect(flow.resets).toEqual([]);
  });
});
