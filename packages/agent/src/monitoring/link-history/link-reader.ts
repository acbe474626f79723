/** Reads the links' state from what the agent already knows. It sends nothing, and does not call the data plane. */

import { isDown } from "@arctic/controlplane/agent";
import type { PeerView } from "@arctic/core";
import type { NetworkPlan, UplinkObservation } from "@arctic/dataplane";
import type { DataplaneSync } from "../../gateway/network/dataplane-sync.ts";
import type { Reading } from "./batcher.ts";
import type { CounterPair } from "./counters.ts";

/** The part of the running peer that has the measurements. */
export interface LinkSource {
  otherAgents(): readonly PeerView[];
  readonly dataplane: Pick<DataplaneSync, "planned" | "uplinks" | "linkTo" | "packetsTo" | "observationOf" | "faults">;
}

/**
 * The agent keeps the last observation while the data plane hangs or refuses a plan. Older observations than this are
 * ignored.
 */
const STALE_AFTER_MS = 60_000;
/** The data plane computes an answer's time from its age, so two observations of one answer differ slightly. */
const PROBE_TIME_ERROR_MS = 1_000;

export class LinkReader {
  readonly #source: LinkSource;
  /** Each poll of the data plane yields new objects, so the time at which an object first appeared gives its age. */
  readonly #firstSeenAtMs = new WeakMap<object, number>();
  /** For each peer whose agent has fallen silent: the time of its data plane's last answer before that. */
  readonly #answeredBeforeSilence = new Map<string, number>();

  constructor(source: LinkSource) {
    this.#source = source;
  }

  /** Returns a reading for each link whose state is known. `elapsedMs` is the monotonic time. */
  read(elapsedMs: number): Reading[] {
    const { dataplane } = this.#source;
    const servicesByPeer = Map.groupBy(dataplane.planned, ({ peer_id }) => peer_id);
    const paths = this.#source
      .otherAgents()
      .map((view) => this.#readPath(view, servicesByPeer.get(view.peerId) ?? [], elapsedMs));
    const uplinks = (dataplane.uplinks ?? []).map((uplink) => this.#readUplink(uplink, elapsedMs));
    return [...paths, ...uplinks].filter((reading) => reading !== undefined);
  }

  #readPath(view: PeerView, services: NetworkPlan["services"], elapsedMs: number): Reading | undefined {
    const { dataplane } = this.#source;
    const observed = dataplane.linkTo(view.peerId);
    const ageMs = observed === undefined ? Number.POSITIVE_INFINITY : this.#ageOf(observed, elapsedMs);
    const link = ageMs < STALE_AFTER_MS ? observed : undefined;
    // The data planes carry traffic even while an agent is down.
    const isAnswering = this.#isDataplaneAnswering(view, services);
    const isUp = view.reachability === "connected" || ((link?.links_open ?? 0) > 0 && isAnswering);
    // Two peers behind NAT never reach each other. That is an outage only if traffic should flow between them.
    const isCut =
      isDown(view) || ((view.isSilent === true || view.reachability === "unreachable") && link !== undefined);
    if (!isUp && !isCut) return undefined;

    const path = ageMs === 0 ? link?.path : undefined;
    return {
      key: `peer:${view.peerId}`,
      isDown: !isUp,
      rttMs: view.rttMs,
      tcp: path && { rttMs: path.rtt_ms, sent: path.segments_sent },
      packets: ageMs === 0 ? dataplane.packetsTo(view.peerId) : undefined,
      bytes: ageMs === 0 ? this.#bytesOf(services) : undefined,
    };
  }

  /**
   * An idle link can stay open for minutes after its path has failed. So once the peer's agent has fallen silent, only
   * a later answer of its data plane proves that the path works.
   */
  #isDataplaneAnswering({ peerId, isSilent }: PeerView, services: NetworkPlan["services"]): boolean {
    const { dataplane } = this.#source;
    const hasTunnel = !dataplane.faults.some(({ code, peer_id }) => code === "no_tunnel" && peer_id === peerId);
    if (isSilent !== true) {
      this.#answeredBeforeSilence.delete(peerId);
      return hasTunnel;
    }
    const [probedAt] = services.flatMap(({ service_id }) => dataplane.observationOf(service_id)?.probed_at ?? []);
    const answeredAt = probedAt === undefined ? 0 : Date.parse(probedAt);
    const before = this.#answeredBeforeSilence.get(peerId) ?? answeredAt;
    this.#answeredBeforeSilence.set(peerId, before);
    return hasTunnel && answeredAt > before + PROBE_TIME_ERROR_MS;
  }

  /** Keeps each service's proxy and tunnel counters separate, because either can be reset on its own. */
  #bytesOf(services: NetworkPlan["services"]): Map<string, CounterPair> {
    const bytes = new Map<string, CounterPair>();
    for (const { service_id } of services) {
      const observed = this.#source.dataplane.observationOf(service_id);
      if (observed === undefined) continue;
      for (const carrier of ["pegasus", "tempest"] as const) {
        const { bytes_in, bytes_out } = observed[carrier];
        bytes.set(carrier + service_id, observed.role === "entry" ? [bytes_in, bytes_out] : [bytes_out, bytes_in]);
      }
    }
    return bytes;
  }

  #readUplink(uplink: UplinkObservation, elapsedMs: number): Reading | undefined {
    const ageMs = this.#ageOf(uplink, elapsedMs);
    if (uplink.state === "unknown" || ageMs >= STALE_AFTER_MS) return undefined;
    // The probes use UDP, so their figures are stale while only TCP passes.
    const isProbed = uplink.state === "up";
    return {
      key: `uplink:${uplink.name}`,
      isDown: uplink.state === "down" || uplink.state === "missing",
      rttMs: isProbed ? uplink.rtt_ms : undefined,
      probeLoss: isProbed ? uplink.loss : undefined,
      bytes: ageMs === 0 ? new Map([["interface", [uplink.bytes_out, uplink.bytes_in]]]) : undefined,
    };
  }

  #ageOf(observation: object, elapsedMs: number): number {
    const firstSeenAtMs = this.#firstSeenAtMs.get(observation) ?? elapsedMs;
    this.#firstSeenAtMs.set(observation, firstSeenAtMs);
    return elapsedMs - firstSeenAtMs;
  }
}
