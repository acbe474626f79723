import type { PageDevice, PageFile, PageSession } from "@arctic/client/internal";
import { issuedFileOf } from "@arctic/client/portable";
import type { DeviceState } from "@arctic/client/schema";
import { deviceRangeOf } from "@arctic/controlplane";
import { type DeviceFiles, deviceFilesOf, emptyDraft, jsonFromBody } from "@arctic/controlplane/agent";
import { rfc3339FromMs } from "@arctic/core";
import type { AnyDevice, Delegation, Person } from "@arctic/core/access";
import { enrolledNameOf, isDeviceLabel } from "@arctic/core/internal";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { SignInRefusal } from "../refusal.ts";
import type { Directory } from "./directory.ts";
import { isRenewed } from "./leases.ts";
import { checkNewKey, isInRange, newAddress } from "./new-device.ts";
import type { Entry, OwnDevice } from "./roster.ts";

/** What one person sees and does on the page. The constructor and all methods throw SignInRefusal. */
export class OwnDevices {
  readonly #peer: LocalPeer;
  readonly #directory: Directory;
  readonly #delegation: Delegation;
  readonly #entry: Entry;
  readonly #person: Person;

  constructor(peer: LocalPeer, directory: Directory, delegation: Delegation, personId: string) {
    directory.checkNotBlocked(personId);
    const entry = directory.roster.entryById.get(personId);
    const person = peer.policy.people.find(({ id, peer_id }) => id === personId && peer_id === peer.identity.peerId);
    if (entry === undefined || person === undefined) throw new SignInRefusal("signed_out", "the person has no entry");
    this.#peer = peer;
    this.#directory = directory;
    this.#delegation = delegation;
    this.#entry = entry;
    this.#person = person;
  }

  describe(states: readonly DeviceState[]): Omit<PageSession, "csrf_token"> {
    const { id, name, groups, peer_id, lease_ends_at, has_lease } = this.#person;
    const is_renewed = isRenewed(this.#directory.renewalOf(id));
    const ageEndsAt = this.#directory.ageEndOf(id);
    const files = this.#entry.devices.length > 0 ? this.#files() : undefined;
    return {
      person: { id, name },
      groups,
      lease: { ends_at: lease_ends_at, is_active: has_lease, is_renewed },
      sign_in_ends_at: Number.isFinite(ageEndsAt) ? rfc3339FromMs(ageEndsAt) : undefined,
      gateway: this.#peer.nameOf(peer_id),
      devices_per_person: this.#delegation.devices_per_person,
      devices:
        files === undefined
          ? []
          : this.#entry.devices.map((device) => ({
              ...this.#describe(device, files),
              connection: connectionIn(states, enrolledNameOf(id, device.label)),
            })),
      devices_elsewhere: this.#elsewhere(),
    };
  }

  add(label: unknown, public_key: unknown): PageFile {
    this.#checkLease();
    if (typeof label !== "string" || !isDeviceLabel(label))
      throw new SignInRefusal("label_invalid", "the label is not valid");
    const all = [...this.#entry.devices, ...this.#elsewhere()];
    if (all.some((device) => device.label === label))
      throw new SignInRefusal("label_taken", `the person already has a device named ${label}`);
    if (all.length >= this.#delegation.devices_per_person)
      throw new SignInRefusal("device_limit", `the person has ${all.length} devices`);
    checkNewKey(this.#peer, public_key);
    if (this.#peer.policy.suspendedNames.has(enrolledNameOf(this.#entry.id, label)))
      throw new SignInRefusal("device_suspended", `the deleted device ${label} was suspended`);
    const address = newAddress(this.#peer, this.#delegation);
    const enrolled_at = Math.floor(this.#peer.clock.now() / 1000);
    return this.#issue({ label, public_key, address, enrolled_at, file: undefined });
  }

  /** Issues a fresh file. If `key` is undefined, the device keeps its key. */
  reissue(label: string, key: unknown): PageFile {
    this.#checkLease();
    const device = this.#find(label);
    if (this.#isSuspended(device)) throw new SignInRefusal("device_suspended", `the device ${label} is suspended`);
    if (key !== undefined && key !== device.public_key) checkNewKey(this.#peer, key);
    const keepsAddress = isInRange(device.address, this.#delegation) && typeof this.#inForce(device) !== "string";
    const address = keepsAddress ? device.address : newAddress(this.#peer, this.#delegation);
    return this.#issue({ ...device, address, public_key: typeof key === "string" ? key : device.public_key });
  }

  delete(label: string): void {
    const device = this.#find(label);
    this.#directory.deviceLog.append(this.#entry.id, { ended: device });
    this.#directory.publish({ ...this.#entry, devices: this.#entry.devices.filter((one) => one !== device) });
  }

  /** Publishes the device before it computes the file, because the file depends on the rules that select the device. */
  #issue(device: OwnDevice): PageFile {
    const { policy, identity } = this.#peer;
    const unavailable = new SignInRefusal(
      "gateway_unavailable",
      "this gateway serves no devices: check its data plane with arctic doctor",
    );
    if (!this.#files().isServedAt(identity.peerId)) throw unavailable;
    const name = enrolledNameOf(this.#entry.id, device.label);
    if (policy.devices.some((one) => one.name === name))
      throw new SignInRefusal("label_taken", `an operator's device is named ${name}`);
    this.#put(device);
    const found = this.#inForce(device);
    const tunnel = typeof found === "string" ? undefined : this.#files().tunnelOf(found);
    if (typeof found === "string" || tunnel === undefined) {
      this.#directory.publish(this.#entry);
      throw typeof found === "string"
        ? new SignInRefusal("device_unusable", `the device ${device.label} would have no effect: ${found}`)
        : unavailable;
    }
    const ended = this.#entry.devices.find((one) => one.label === device.label && one.public_key !== device.public_key);
    this.#directory.deviceLog.append(this.#entry.id, { added: device, ended });
    const issued = issuedFileOf({ name: found.name, public_key: found.public_key, address: found.address, tunnel });
    const { public_key: _key, address: _address, ...file } = issued;
    const isRecorded = this.#record(device, jsonFromBody(file));
    return { ...this.#factsOf(device), file_state: isRecorded ? "current" : "unrecorded", reasons: [], tunnel };
  }

  /** A file that does not fit into the record is handed over without being recorded. */
  #record(device: OwnDevice, file: OwnDevice["file"]): boolean {
    try {
      this.#put({ ...device, file });
      return true;
    } catch (error) {
      if (!(error instanceof SignInRefusal)) throw error;
      this.#put({ ...device, file: undefined });
      return false;
    }
  }

  #put(device: OwnDevice): void {
    const { devices } = this.#entry;
    const index = devices.findIndex(({ label }) => label === device.label);
    this.#directory.publish({
      ...this.#entry,
      devices: index < 0 ? [...devices, device] : devices.with(index, device),
    });
  }

  #describe(device: OwnDevice, files: DeviceFiles): PageDevice {
    if (this.#isSuspended(device))
      return { ...this.#factsOf(device), file_state: "unusable", is_suspended: true, reasons: [] };
    const found = this.#inForce(device);
    const status = typeof found === "string" ? undefined : files.statusOf(found);
    const problem = typeof found === "string" ? found : "its gateway is not accepting devices at the moment";
    if (status === undefined) return { ...this.#factsOf(device), file_state: "unusable", reasons: [problem] };
    // Without a lease, no rule selects the device, so a fresh file would lack routes that the device will need again.
    const reasons = status.reasons.filter(({ code }) => this.#person.has_lease || !code.startsWith("routes_"));
    const file_state = status.state === "outdated" && reasons.length === 0 ? "current" : status.state;
    return { ...this.#factsOf(device), file_state, reasons: reasons.map(({ message }) => message) };
  }

  #factsOf({ label, public_key, address, enrolled_at }: OwnDevice): Omit<PageDevice, "file_state" | "reasons"> {
    const name = enrolledNameOf(this.#entry.id, label);
    return { label, name, public_key, address, enrolled_at: rfc3339FromMs(enrolled_at * 1000) };
  }

  /** Returns the device as the policy has it, or the reason why it has no effect. */
  #inForce({ public_key, address }: OwnDevice): AnyDevice | string {
    const { policy } = this.#peer;
    const { id, peer_id } = this.#person;
    const device = policy.allDevices.find(
      (one) => one.public_key === public_key && one.person?.id === id && one.peer_id === peer_id,
    );
    if (!isInRange(address, this.#delegation)) return "its address is no longer valid, so it needs a new file";
    if (device === undefined) return "it exceeds the device limit, or another device uses the same key or address";
    const conflict = policy.access.conflictOf(device.name);
    return conflict === undefined ? device : `it ${conflict}`;
  }

  #elsewhere(): PageSession["devices_elsewhere"] {
    const { id, peer_id: here } = this.#person;
    return this.#peer.policy.allDevices
      .filter(({ person, peer_id }) => person?.id === id && peer_id !== here)
      .map(({ name, peer_id }) => ({
        label: name.slice(0, -enrolledNameOf(id, "").length),
        url: this.#delegation.gateways.find((gateway) => gateway.peer_id === peer_id)?.url ?? "",
      }));
  }

  #files(): DeviceFiles {
    return deviceFilesOf(this.#peer, deviceRangeOf(emptyDraft(this.#peer)), this.#peer.clock.now());
  }

  #find(label: string): OwnDevice {
    const device = this.#entry.devices.find((one) => one.label === label);
    if (device === undefined) throw new SignInRefusal("device_unknown", "the person has no device with this label");
    return device;
  }

  #isSuspended({ public_key }: OwnDevice): boolean {
    return this.#peer.policy.suspensions.has(public_key);
  }

  #checkLease(): void {
    if (!this.#person.has_lease) throw new SignInRefusal("lease_ended", "the person has no lease");
  }
}

function connectionIn(states: readonly DeviceState[], name: string): PageDevice["connection"] {
  const state = states.find(({ device }) => device === name);
  if (state === undefined || state.code === "unknown") return undefined;
  const handshake_at = "handshake_at" in state.facts ? state.facts.handshake_at : undefined;
  return { is_connected: state.code === "connected", handshake_at };
}
