import { parseAddress } from "../../../../src/base/addresses/cidr.ts";
import { profileOf } from "../../../../src/base/path-profiles.ts";
import type { PegasusUplink } from "../../../../src/pegasus/contract.ts";
import type { Flow } from "../../../../src/pegasus/flows/flow.ts";
import { MemoryBudget } from "../../../../src/pegasus/flows/memory-budget.ts";
import type { OpenRequest } from "../../../../src/pegasus/frames/frame.ts";
import { LinksByPeer } from "../../../../src/pegasus/peers/links-by-peer.ts";
import type { Network } from "../../../../src/pegasus/peers/network.ts";
import { RetryQueue } from "../../../../src/pegasus/peers/retry-queue.ts";
import { ReverseDialer } from "../../../../src/pegasus/peers/reverse-dialer.ts";
import { ServedLinks } from "../../../../src/pegasus/peers/served-links.ts";
import { connectionPair, type Line, randomFrom, Time } from "./simulated-network.ts";

/** Runs an entry and an exit, from dialling to flows, over simulated WAN paths in simulated time. */

const address = parseAddress("10.0.0.1") ?? { family: 4, value: 0n };
const endpoint = { address, port: 1 };
const REQUEST = {
  serviceId: "svc_01ARZ3NDEKTSV4RRFFQ69G5FAV",
  transparent: false,
  byInterface: false,
  source: endpoint,
  destination: endpoint,
};
const PERIOD = 251;
const PATTERN = Buffer.from(Array.from({ length: 256 * 1024 + PERIOD }, (_, at) => at % PERIOD));
const patternAt = (offset: number, length: number) => PATTERN.subarray(offset % PERIOD, (offset % PERIOD) + length);

/** One end of a flow. It sends a pattern, and verifies the pattern that it receives. */
export function drive(flow: Flow, bytes: number, nowMs: () => number) {
  const end = { received: 0, unread: 0, isStalled: false, outcome: "open", longestPauseMs: 0, resume };
  let sent = 0;
  let receivedAt = Number.NaN;
  function resume() {
    end.isStalled = false;
    const { unread } = end;
    end.unread = 0;
    flow.consume(unread);
  }
  const send = () => {
    for (let hasRoom = true; hasRoom && sent < bytes;) {
      const piece = patternAt(sent, Math.min(bytes - sent, flow.readBytes ?? 0));
      sent += piece.length;
      hasRoom = flow.write(piece);
    }
    if (sent === bytes) flow.end();
  };
  flow.attach({
    accepted: () => {},
    data: (piece, giveBack) => {
      if (!piece.equals(patternAt(end.received, piece.length))) end.outcome = "corrupt";
      end.received += piece.length;
      end.unread += piece.length;
      giveBack?.();
      end.longestPauseMs = Math.max(end.longestPauseMs, nowMs() - receivedAt || 0);
      receivedAt = nowMs();
      if (!end.isStalled) resume();
    },
    ended: () => {
      if (end.outcome === "open") end.outcome = "ended";
    },
    reset: (code) => {
      end.outcome = code;
    },
    writable: send,
  });
  send();
  return end;
}

export interface Options {
  readonly seed?: number;
  readonly memoryBytes?: number;
  /** The host that has the uplinks: 0 is the entry, 1 is the exit. The other host has a single address. */
  readonly owner?: number;
  /** The host that accepts no incoming connections, as if it were behind NAT. */
  readonly hidden?: number;
  /** How long the entry takes to start each dial, so that the exit's reverse links can arrive first. */
  readonly dialDelayMs?: number;
  /** The entry's other peers, which do not answer. */
  readonly otherPeers?: number;
  readonly isMetered?: boolean;
  readonly isResting?: boolean;
}

const HANDSHAKE_MS = 4000;
export const FAR_ADDRESS = "192.0.2.1";

export function simulate(lines: readonly Line[], options: Options = {}) {
  const { seed = 0, memoryBytes, owner = 0, hidden, otherPeers = 0, isMetered = false } = options;
  const time = new Time();
  const random = randomFrom(seed + 0.5);
  const memories = [new MemoryBudget(memoryBytes), new MemoryBudget(memoryBytes)] as const;
  const wires = lines.map((line, at) => ({ line, name: `line ${at}`, addresses: [`10.0.${at}.1`], freeAt: [0, 0] }));
  const addressesOf = (host: number) => (host === owner ? wires.flatMap(({ addresses }) => addresses) : [FAR_ADDRESS]);
  const uplinksOf = (host: number): PegasusUplink[] =>
    host === owner && lines.length > 1 ? wires.map(({ name, addresses }) => ({ name, addresses })) : [];
  const peerOf = (name: string, addresses: string[]) => ({
    peerId: name,
    tlsFingerprint: name,
    port: 1,
    addresses,
    isMetered,
    isResting: options.isResting === true,
  });
  const dials: [number, number] = [0, 0];
  /** The addresses at which a host refuses dials. */
  const refusing = new Set<string>();
  const count = { bytes: 0 };

  const networkOf = (host: 0 | 1): Network => ({
    clock: time,
    retries: new RetryQueue(time),
    random: () => random(1000) / 1000,
    randomId: (bytes) => Buffer.from(Array.from({ length: bytes }, () => random(256))).toString("hex"),
    connect: ({ host: to, localAddress, kind }, done) => {
      dials[host] += 1;
      if (refusing.has(to)) return time.after(1, () => done({ error: `${to}: refused`, refusedAt: [to] }));
      const fail = () => done({ error: `${to}: no answer` });
      const address = host === owner ? (localAddress ?? "10.0.0.1") : to;
      const wire = wires.find(({ addresses }) => addresses.includes(address));
      if (wire === undefined || hidden === 1 - host) return time.after(HANDSHAKE_MS, fail);
      const addresses = owner === 0 ? ([address, FAR_ADDRESS] as const) : ([FAR_ADDRESS, address] as const);
      const pair = connectionPair({ ...wire, time, count, kind, addresses });
      const [near, far] = host === 0 ? pair : [pair[1], pair[0]];
      const stopTimer = time.after(HANDSHAKE_MS, () => {
        near.close("");
        fail();
      });
      const roundTrip = (next: () => void) => near.send(() => far.send(() => near.isOpen() && next()));
      const begin = () =>
        roundTrip(() =>
          roundTrip(() => {
            stopTimer();
            near.send(() => far.isOpen() && (host === 0 ? exit.accept(far.connection) : entry.offer(far.connection)));
            done(near.connection);
          }),
        );
      if (host === 0 && options.dialDelayMs) time.after(options.dialDelayMs, begin);
      else begin();
      return () => {
        stopTimer();
        near.close("");
      };
    },
  });

  /** Indexed by the client's port. */
  const expected: ((flow: Flow) => void)[] = [];
  /** The client ports of the lost connections that were reported to each side. */
  const aborted = { atEntry: [] as number[], atExit: [] as number[] };
  /** The lost connections that each side has handed over after its retirement. */
  const handedOver = { byEntry: [] as OpenRequest[], byExit: [] as OpenRequest[] };
  const newEntry = () =>
    new LinksByPeer({
      network: networkOf(0),
      worker: 0,
      memory: memories[0],
      handOver: (_, requests) => handedOver.byEntry.push(...requests),
      onAbort: ({ source }) => aborted.atEntry.push(source.port),
    });
  let entry = newEntry();
  const exit = new ServedLinks({
    clock: time,
    worker: 0,
    workers: 1,
    memory: memories[1],
    hasFormerWorkers: () => false,
    isKnown: () => true,
    onReverse: () => {},
    profileFor: () => profileOf(options),
    onOpen: (flow) => "source" in flow.request && expected[flow.request.source.port - 1]?.(flow),
    handOver: (_, requests) => handedOver.byExit.push(...requests),
    onAbort: ({ source }) => aborted.atExit.push(source.port),
    onLost: () => {
      for (const dialer of dialers) dialer.lost();
    },
  });
  const dialers = [undefined, ...uplinksOf(1)].map(
    (uplink) =>
      new ReverseDialer(peerOf("entry", addressesOf(0)), {
        network: networkOf(1),
        ...(uplink && { uplink }),
        isDialledBy: () => (uplink ? !exit.lacksLine("entry", uplink.addresses) : exit.isDialledBy("entry")),
        stateOf: () => exit.stateOf("entry"),
        serve: (connection, used) => void exit.serve(connection, used),
      }),
  );
  const others = Array.from({ length: otherPeers }, (_, at) => peerOf(`other ${at}`, []));
  const peers = [peerOf("exit", addressesOf(1)), ...others];
  const applyPlan = () => entry.apply(new Map(peers.map((peer) => [peer.peerId, peer])), uplinksOf(0));
  applyPlan();
  time.run(5000);

  /**
   * Replaces the entry with a new entry that has no state. Call this while the paths are down, so that no message from
   * the old entry arrives.
   */
  const rebootEntry = (): void => {
    entry.close("the host has lost its power");
    entry = newEntry();
    applyPlan();
  };
  /** Opens a flow without handlers, and runs until the flow has reached the exit. Client ports start at 1. */
  const connect = (): { near: Flow; far: Flow } => {
    let near: Flow | undefined;
    let far: Flow | undefined;
    const port = expected.push((opened) => {
      opened.accept();
      far = opened;
    });
    entry.linksTo("exit")?.whenUp(600_000, (mux) => {
      near = mux?.open({ ...REQUEST, source: { address, port } });
    });
    time.run(600_000, () => far !== undefined);
    if (near === undefined || far === undefined) throw new Error("the flow did not reach the exit");
    return { near, far };
  };

  /** Opens a flow once a link is up, and sets `near`. Sets `far` when the flow has reached the exit. */
  const open = (upBytes: number, downBytes: number) => {
    const flow: { near?: End; far?: End } = {};
    const port = expected.push((opened) => {
      opened.accept();
      flow.far = drive(opened, downBytes, time.nowMs);
    });
    entry.linksTo("exit")?.whenUp(600_000, (mux) => {
      if (mux) flow.near = drive(mux.open({ ...REQUEST, source: { address, port } }), upBytes, time.nowMs);
    });
    return flow;
  };
  /** Opens a flow to an echo server, and sends a numbered message every 100 ms. */
  const talk = (messages: number) => {
    const result = { waitsMs: [] as number[], outcome: "open" };
    const sentAt: number[] = [];
    const handlers = {
      accepted: () => {},
      writable: () => {},
      reset: (code: string) => Object.assign(result, { outcome: code }),
    };
    const port = expected.push((far) => {
      far.accept();
      const data = (piece: Buffer) => void [far.write(Buffer.from(piece)), far.consume(piece.length)];
      far.attach({ ...handlers, data, ended: () => far.end() });
    });
    const begin = (near: Flow) => {
      const data = (piece: Buffer) => {
        for (const number of piece) {
          if (number !== result.waitsMs.length % 256) result.outcome = "corrupt";
          result.waitsMs.push(time.nowMs() - (sentAt[result.waitsMs.length] ?? Number.NaN));
        }
        near.consume(piece.length);
      };
      const ended = () => Object.assign(result, result.outcome === "open" && { outcome: "ended" });
      near.attach({ ...handlers, data, ended });
      const send = (): void => {
        near.write(Buffer.of(sentAt.push(time.nowMs()) - 1));
        time.after(100, sentAt.length < messages ? send : () => near.end());
      };
      time.after(random(100), send);
    };
    entry.linksTo("exit")?.whenUp(600_000, (mux) => mux && begin(mux.open({ ...REQUEST, source: { address, port } })));
    return result;
  };
  const stop = (): void => {
    for (const one of [entry, exit, ...dialers]) one.close("the test is over");
  };
  return {
    time,
    entry,
    exit,
    memories,
    dials,
    refusing,
    aborted,
    handedOver,
    open,
    connect,
    talk,
    rebootEntry,
    stop,
    sentBytes: () => count.bytes,
  };
}

type End = ReturnType<typeof drive>;
