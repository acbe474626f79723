/** Writes this gateway's log of added and ended devices, and finds the devices that its records of people lack. */
import { randomBytes } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { jsonFromBody } from "@arctic/controlplane/agent";
import { LIMITS, type LiveRecord } from "@arctic/core";
import { DEVICE_LOG, DEVICE_LOG_RECORDS, type DeviceLogBody, deviceLogIn, type LogEntry } from "@arctic/core/internal";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { MAX_BODY_BYTES, type OwnDevice } from "./roster.ts";

/** Peers erase the earlier versions of the delegation after their retention. An older enrolment may have ended unnoticed. */
const RECOVERED_MS = LIMITS.retentionMs - 2 * 86_400_000;

export class DeviceLog {
  readonly #peer: LocalPeer;
  /** The record that this run appends to. */
  #current: { readonly id: string; readonly body: DeviceLogBody } | undefined;

  constructor(peer: LocalPeer) {
    this.#peer = peer;
  }

  /** Notes that a person has added a device, ended a device, or replaced a key. Throws if the disk fails. */
  append(person: string, change: Partial<Record<"added" | "ended", OwnDevice | undefined>>): void {
    const entriesOf = (device: OwnDevice | undefined): LogEntry[] =>
      device === undefined ? [] : [{ person, device: { ...device, file: undefined } }];
    const delegation = this.#peer.policy.delegationStamp;
    const extended = ({ added = [], ended = [] }: Partial<DeviceLogBody>): DeviceLogBody => ({
      delegation,
      added: [...added, ...entriesOf(change.added)],
      ended: [...ended, ...entriesOf(change.ended)],
    });
    const current = this.#current && { id: this.#current.id, body: extended(this.#current.body) };
    const continues =
      current !== undefined &&
      isDeepStrictEqual(this.#current?.body.delegation, delegation) &&
      Buffer.byteLength(JSON.stringify(current.body)) <= MAX_BODY_BYTES;
    const next = continues ? current : { id: this.#freeId(), body: extended({}) };
    const { rejection } = this.#peer.write(DEVICE_LOG, next.id, jsonFromBody(next.body));
    if (rejection !== undefined) throw new Error(rejection.message);
    this.#current = next;
  }

  /** The devices that people have recently added here, and that nobody has ended. The last change of a label counts. */
  recent(): LogEntry[] {
    const { policy, clock, node } = this.#peer;
    const logs = this.#records()
      .flatMap((record) => (policy.isInterrupted(record) ? [] : (deviceLogIn(record) ?? [])))
      // A merge leaves the delegation's versions behind, so an interruption of an earlier cluster's log would not show.
      .filter(({ delegation }) => delegation?.cluster_id === node.cluster.id);
    const entries = logs.flatMap(({ added, ended }) => [...ended, ...added]);
    const latest = new Map(entries.map((entry) => [`${entry.person} ${entry.device.label}`, entry]));
    return [...latest.values()].filter(
      ({ device }) => clock.now() - device.enrolled_at * 1000 < RECOVERED_MS && !policy.hasEnded(device.public_key),
    );
  }

  #freeId(): string {
    const records = this.#records();
    return (records.length >= DEVICE_LOG_RECORDS ? records[0]?.id : undefined) ?? randomBytes(8).toString("hex");
  }

  /** The oldest first. */
  #records(): LiveRecord[] {
    const { node, identity } = this.#peer;
    const own = node.registry.live(DEVICE_LOG).filter(({ owner }) => owner === identity.peerId);
    return own.sort((a, b) => a.version - b.version);
  }
}
