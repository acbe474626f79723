/** Computes the networks, devices, rules and approvals in force from operators' policy records. */

import type { Millis } from "../base/time.ts";
import { canonicalJson } from "../encoding/canonical-json.ts";
import type { JsonObject } from "../encoding/json.ts";
import { hasShape, type Shape } from "../encoding/shape.ts";
import type { PeerId } from "../identity/id.ts";
import { type ClientId, type ClusterId, founderOf } from "../identity/id.ts";
import type { LiveRecord } from "../registry/record.ts";
import type { Clients } from "../trust/clients.ts";
import type { Access } from "./access.ts";
import { accessFrom } from "./access.ts";
import {
  type AnyDevice,
  DEVICE_FIELDS,
  type Device,
  type DeviceSettings,
  deviceRangeShape,
  deviceSettingsFrom,
  deviceShape,
  endOfDevice,
  type IssuedFile,
  issuedFileShape,
  SUSPENDED_EXPIRY,
} from "./devices.ts";
import {
  clusterDomainShape,
  DEFAULT_CLUSTER_DOMAIN,
  DOMAIN_FIELDS,
  domainShape,
  type ForwardedDomain,
  isDnsName,
  type NamedServer,
  SERVER_FIELDS,
  serverShape,
} from "./dns.ts";
import { type Failover, withoutOverlaps } from "./failover/failover.ts";
import { SESSION_CLAIMS, SessionClaims } from "./failover/session-claims.ts";
import { descriptiveFieldsIn } from "./fields/table.ts";
import { isSelectorOfPeer, presentSelector } from "./gateway-selectors.ts";
import { MERGE_RULES } from "./merge-rules.ts";
import type { GatewayHost } from "./names.ts";
import { gatewayNamedBy, groupsInRules, namesShape, presentNames } from "./names.ts";
import { NETWORK_FIELDS, type Network, networkShape } from "./networks.ts";
import { endOfRule, markedServer, RULE_FIELDS, type Rule, ruleShape, withNames } from "./rules.ts";
import {
  blockShape,
  DELEGATION_FIELDS,
  type Delegation,
  delegatedGroups,
  delegationShape,
} from "./sign-in/delegation.ts";
import { DEVICE_LOG, type LoggedKeys, loggedKeysIn } from "./sign-in/device-log.ts";
import { type Enrolments, enrolmentsFrom, type Person, type Restrictions } from "./sign-in/enrolments.ts";
import { isInterrupted } from "./sign-in/interruptions.ts";
import { type DelegationStamp, ENROLMENTS, isPersonId } from "./sign-in/records.ts";
import { isShadow } from "./stored/shadow-records.ts";
import { type Approval, approvalShape, failoverShape, isName } from "./values.ts";
import type { Basis, Edit } from "./versions/basis.ts";
import { byPrecedence, editsFrom } from "./versions/edits.ts";
import { noProxyValue, policyBody } from "./versions/sign-policy.ts";
import {
  APPROVALS_REQUIRED,
  CLUSTER_DOMAIN,
  DELEGATION,
  DEVICE_DEFAULTS,
  DEVICE_RANGE,
  type Subject,
} from "./versions/subjects.ts";
import type { Suspension } from "./versions/suspensions.ts";
import { SUSPENSION_PREFIX, suspensionsIn, withLaterKeys } from "./versions/suspensions.ts";
import { authorship, type Conflict, type DeviceOrigin, type RevokedKey, Versions } from "./versions/versions.ts";

/** The fields that an operator sets on each type of resource, except its name. */
export const POLICY_FIELDS = {
  network: NETWORK_FIELDS,
  device: DEVICE_FIELDS,
  rule: RULE_FIELDS,
  server: SERVER_FIELDS,
  domain: DOMAIN_FIELDS,
} as const;

/** A type of resource that has a field table. */
export type PolicyType = keyof typeof POLICY_FIELDS;

/** The author and the time of the last change. */
export interface Authored {
  readonly changed_at: string;
  readonly changed_by: ClientId;
}

/** The parts of a node from which the policy is computed. */
export interface PolicySource {
  readonly registry: { live(kind: string): readonly LiveRecord[] };
  readonly cluster: { readonly id: ClusterId; readonly clients: Clients };
}

/**
 * The networks, rules and approvals of a cluster. The order in which their records arrived does not matter.
 * @example
 * ```ts
 * for (const { name, cidr } of new Policy(node, Date.now()).networks) console.log(name, cidr);
 * ```
 */
export class Policy {
  /** The oldest first. */
  readonly networks: readonly (Network & Authored)[];
  /** The devices that operators have signed, the oldest first. Includes expired devices, which `access` leaves out. */
  readonly devices: readonly (Device & Authored)[];
  /** By public key. In `devices` and `allDevices`, a suspended device has the expiry `SUSPENDED_EXPIRY`. */
  readonly suspensions: ReadonlyMap<string, Suspension>;
  /** The groups that rules name, whether they have members or not. */
  readonly groupsInRules: readonly string[];
  /** `undefined` unless people may sign in. */
  readonly delegation: (Delegation & Authored) | undefined;
  /** What a gateway writes into its records of people. `undefined` without a delegation. */
  readonly delegationStamp: DelegationStamp | undefined;
  /** The people who have signed in, at each gateway. */
  readonly people: readonly Person[];
  /** The blocked people. `name` is a person's id. */
  readonly blocks: readonly (Authored & { readonly name: string; readonly description?: string | undefined })[];
  /** `devices`, followed by the enrolled devices. The delegation's author counts as the author of those. */
  readonly allDevices: readonly (AnyDevice & Authored)[];
  /** `undefined` if no operator has set a range. */
  readonly deviceRange: string | undefined;
  /** Empty if no operator has set defaults. */
  readonly deviceDefaults: DeviceSettings;
  /** The oldest first. No gateway is in two failovers. */
  readonly failovers: readonly (Failover & Authored)[];
  /** The gateways' claims on devices. `access` assigns each device to the gateway that has its session. */
  readonly sessions: SessionClaims;
  /** When the next device or rule expires. This object is outdated from then on. */
  readonly validUntil: Millis;
  /** Sorted by name. Includes expired rules, which `access` leaves out. */
  readonly rules: readonly (Rule & Authored)[];
  /** Sorted by name. Includes the servers that are not in force, which `access` leaves out. */
  readonly servers: readonly (NamedServer & Authored)[];
  /** Sorted by name. */
  readonly domains: readonly (ForwardedDomain & Authored)[];
  /** The DNS domain of servers, devices and gateways. */
  readonly clusterDomain: string;
  /**
   * Whether services need an approval. Unless `foundClosedCluster` founded the cluster, they need none until an
   * operator turns approvals on.
   */
  readonly requiresApproval: boolean;
  /** Whether a client that may ping a network can ping its gateways. The founder's credential says so. */
  readonly pingsGateways: boolean;
  readonly #hosts: readonly GatewayHost[];
  readonly #cluster: ClusterId;
  /** The names of suspended enrolled devices, even deleted ones. A later device with such a name is suspended too. */
  readonly suspendedNames: ReadonlySet<string>;
  readonly #loggedKeys: LoggedKeys;
  readonly #names: Versions;
  readonly #versions: Versions;
  /** The edits that give their subjects a value, the oldest first. */
  readonly #inForce: readonly Edit[];
  readonly #now: Millis;
  readonly #enrolledFiles: Enrolments["fileByKey"] | undefined;
  #access: Access | undefined;
  #conflicts: readonly Conflict[] | undefined;
  #revokedKeys: ReadonlyMap<string, RevokedKey> | undefined;

  /**
   * @param now the time against which devices and rules expire. If omitted, nothing counts as expired.
   * @param hosts the peers' names and addresses. Without them, no rule reaches a gateway.
   */
  constructor({ registry, cluster }: PolicySource, now: Millis = 0, hosts: readonly GatewayHost[] = []) {
    this.#hosts = hosts;
    this.#now = now;
    this.#cluster = cluster.id;
    this.#loggedKeys = loggedKeysIn(registry.live(DEVICE_LOG));
    const records = registry.live("policy").filter((record) => !isShadow(record));
    const edits = withProxyNotes(editsFrom(records.sort(byPrecedence), cluster.clients));
    this.#names = new Versions(edits.filter(({ subject }) => subject.startsWith("name:")));
    const truthful = edits.filter(({ record }) => this.#hasTrueNames(record));
    this.#versions = new Versions(truthful, MERGE_RULES);
    this.#inForce = edits.flatMap(
      (edit) => (this.#versions.winnerOf(edit.subject) === edit && this.#versions.inForce(edit.subject)) || [],
    );
    this.suspensions = suspensionsIn(edits, this.#versions);
    const networks = this.#valuesOf("network:", networkShape);
    const names = presentNames(networks, (first) => this.namesOf(first));
    this.networks = networks.map((network) => {
      const name = names.get(network.name);
      return name === undefined ? network : { ...network, name, first_name: network.name };
    });
    this.servers = this.#valuesOf("server:", serverShape, isDnsName).sort(byName);
    const serverByMark = new Map(this.servers.map(({ name }) => [markedServer(name), name]));
    this.rules = this.#valuesOf("rule:", ruleShape)
      .map((rule) => withNames({ ...rule, ...overridesIn(this.#versions.inForce(`rule:${rule.name}`)) }, names))
      .map((rule) => withNames(rule, serverByMark))
      .map((rule) => ({ ...rule, to: [...new Set(rule.to.map((one) => this.#presentSelector(one, rule)))] }))
      .sort(byName);
    this.domains = this.#valuesOf("domain:", domainShape, isDnsName).sort(byName);
    const setting: unknown = this.#versions.inForce(CLUSTER_DOMAIN)?.record.body.value;
    this.clusterDomain = hasShape(clusterDomainShape, setting) ? setting.domain : DEFAULT_CLUSTER_DOMAIN;
    this.devices = this.#valuesOf("device:", deviceShape).map((device) => ({
      ...overridesIn(this.#versions.inForce(`device:${device.name}`)),
      ...this.#withSuspension(device),
    }));
    this.groupsInRules = groupsInRules(this.rules, this.networks, registry.live("policy"));
    this.deviceDefaults = deviceSettingsFrom(this.#versions.inForce(DEVICE_DEFAULTS)?.record.body.value);
    this.failovers = withoutOverlaps(this.#valuesOf("failover:", failoverShape));
    this.sessions = new SessionClaims(this.failovers, this.failovers.length > 0 ? registry.live(SESSION_CLAIMS) : []);
    const signed = this.#versions.inForce(DELEGATION);
    const terms: unknown = signed?.record.body.value;
    const delegation =
      signed && hasShape(delegationShape, terms)
        ? { ...terms, ...aboutIn(DELEGATION, signed.record.body), ...authorship(signed) }
        : undefined;
    this.delegation = delegation;
    this.blocks = this.#valuesOf("block:", blockShape, isPersonId);
    this.delegationStamp = delegation && signed && { cluster_id: cluster.id, version: signed.record.version };
    const published = registry.live(ENROLMENTS).filter((record) => !this.isInterrupted(record));
    const enrolments = delegation && enrolmentsFrom(published, delegation, this.#restrictions(), now);
    const nameOf = (key: string) => (this.revokedKeys.has(key) ? undefined : this.#loggedKeys.nameByKey.get(key));
    this.suspendedNames = new Set([...this.suspensions.keys()].flatMap((key) => nameOf(key) ?? []));
    this.suspensions = withLaterKeys(this.suspensions, nameOf, enrolments?.devices ?? []);
    const enrolled =
      delegation &&
      enrolments?.devices.map((one) => ({ ...this.#withSuspension(one), changed_by: delegation.changed_by }));
    this.people = enrolments?.people ?? [];
    this.allDevices = enrolled === undefined ? this.devices : [...this.devices, ...enrolled];
    this.#enrolledFiles = enrolments?.fileByKey;
    const leases = new Set(enrolments?.ends);
    const ends = [...leases, ...this.devices.map(endOfDevice), ...this.rules.map(endOfRule)];
    this.validUntil = Math.min(...ends.filter((end) => end > now));
    const range: unknown = this.#versions.inForce(DEVICE_RANGE)?.record.body.value;
    this.deviceRange = hasShape(deviceRangeShape, range) ? range.cidr : undefined;
    const founder = founderOf(cluster.id);
    const founding = registry.live("credential").find(({ id, owner }) => id === founder && owner === founder);
    this.pingsGateways = founding?.body.pings_gateways === true;
    this.requiresApproval = founding?.body.requires_approval === true || this.changedAt(APPROVALS_REQUIRED) > 0;
  }

  get access(): Access {
    this.#access ??= accessFrom(
      this.networks,
      this.rules.filter((rule) => endOfRule(rule) > this.#now),
      this.allDevices
        .filter((one) => endOfDevice(one) > this.#now)
        .map((one) => ({ ...one, peer_id: this.sessions.gatewayOf(one) })),
      this.servers,
      delegatedGroups(this.delegation),
      this.groupsInRules,
      this.#hosts,
    );
    return this.#access;
  }

  /** Returns the gateways in the stored versions of a network since it was last created. */
  gatewaysEverOf({ name, first_name = name }: Network): PeerId[] {
    const values: unknown[] = this.#versions.editsOf(`network:${first_name}`).map(({ record }) => record.body.value);
    return values
      .slice(values.lastIndexOf(undefined) + 1)
      .flatMap((one) => (hasShape(networkShape, one) ? one.peer_ids : []));
  }

  /** Returns a service's approval, or `ended` if an operator has ended the service. */
  approvalOf(serviceId: string): Approval | "ended" | undefined {
    const body = this.recordOf(`approval:${serviceId}`)?.body;
    if (body?.deleted === true) return "ended";
    return hasShape(approvalShape, body?.value) ? body?.value : undefined;
  }

  /** Returns the date of a subject's latest record, or 0. The subject's next record must have a later date. */
  changedAt(subject: Subject): Millis {
    return this.#versions.changedAt(subject);
  }

  /** The record that gave a subject its present value, or that deleted it. A discarded record may have a later date. */
  recordOf(subject: string): LiveRecord | undefined {
    return this.#versions.winnerOf(subject)?.record;
  }

  /** The concurrent records whose fields a subject has. Empty unless there are several. */
  mergedRecordsOf(subject: string): LiveRecord[] {
    return this.#versions.mergedInto(subject).map(({ record }) => record);
  }

  /** The subjects with a discarded version, in the order of their names. */
  get conflicts(): readonly Conflict[] {
    this.#conflicts ??= this.#versions
      .conflicts((edit) => ({
        ...(overridesIn(edit) as JsonObject),
        ...aboutIn(edit.subject, edit.record.body),
      }))
      .filter(({ subject }) => !subject.startsWith(SUSPENSION_PREFIX))
      .sort((a, b) => (a.subject < b.subject ? -1 : 1));
    return this.#conflicts;
  }

  /** The keys of deleted devices and the replaced keys, by public key. A reinstated key is not among them. */
  get revokedKeys(): ReadonlyMap<string, RevokedKey> {
    this.#revokedKeys ??= this.#versions.revokedKeys();
    return this.#revokedKeys;
  }

  /** Whether an operator has revoked this key, or a person has deleted or replaced it. */
  hasEnded(publicKey: string): boolean {
    return this.revokedKeys.has(publicKey) || this.#loggedKeys.ended.has(publicKey);
  }

  /** Whether the delegation has ended a gateway's people since the gateway wrote this record. */
  isInterrupted(record: Pick<LiveRecord, "owner" | "body">): boolean {
    return isInterrupted(record, this.#cluster, this.#versions);
  }

  /** The latest file that was handed over for the device's present key. A file for another key does not count. */
  issuedFileOf({ name, public_key }: Pick<Device, "name" | "public_key">): (IssuedFile & Authored) | undefined {
    const enrolled: unknown = this.#enrolledFiles?.get(public_key);
    if (this.delegation !== undefined && hasShape(issuedFileShape, enrolled))
      return { changed_at: this.delegation.changed_at, ...enrolled, changed_by: this.delegation.changed_by };
    const files = this.#versions.editsOf(`issued:${name}`).flatMap((edit) => {
      const value: unknown = edit.record.body.value;
      return hasShape(issuedFileShape, value) && value.public_key === public_key
        ? { ...value, ...authorship(edit) }
        : [];
    });
    return files.at(-1);
  }

  originOfDevice(name: string): DeviceOrigin | undefined {
    return this.#versions.originOf(`device:${name}`);
  }

  /** The clients that have ever given this key to a device, as far as the records show. */
  settersOfKey(publicKey: string): ClientId[] {
    return this.#versions.settersOf(publicKey);
  }

  /**
   * The basis to sign with a subject's next value. A device with a revoked key stays locked out on every peer, unless its
   * record has a basis that was made with `reinstates`.
   */
  basisFor(subject: Subject, value: object | undefined, reinstates = false): Basis {
    return this.#versions.basisFor(subject, publicKeyIn(value), reinstates);
  }

  /** Whether a record with this value would be void without a basis, because its device key has a signed removal. */
  needsBasis(value: object | undefined): boolean {
    const key = publicKeyIn(value);
    return key !== undefined && this.#versions.removals.hasSignedRemoval(key);
  }

  /** The device keys that need a removal when the subject gets this value, or is deleted. */
  keysEndedBy(subject: Subject, value: object | undefined): string[] {
    return subject.startsWith("device:") ? this.#versions.keysEndedBy(subject, publicKeyIn(value)) : [];
  }

  /** The names that operators have given to the network with this first name, the latest one last. */
  namesOf(firstName: string): readonly string[] {
    const value: unknown = this.#names.inForce(`name:${firstName}`)?.record.body.value;
    return hasShape(namesShape, value) ? value.names : [];
  }

  /**
   * Checks the network names that the operator typed. An agent tells the operator which first name stands for each
   * name, and the operator signs both. This check keeps a dishonest agent from pointing a rule at another network.
   */
  #hasTrueNames({ body }: LiveRecord): boolean {
    return Object.entries(body.typed ?? {}).every(
      ([name, first]) =>
        this.namesOf(String(first)).includes(name) ||
        (gatewayNamedBy(name) !== undefined && isSelectorOfPeer(String(first))),
    );
  }

  /** A network, a group, a server or a device keeps a name that looks like a gateway's. */
  #presentSelector(selector: string, { changed_at }: Authored): string {
    if (gatewayNamedBy(selector) === undefined) return selector;
    const named = [
      ...this.networks,
      ...this.#valuesOf("device:", deviceShape),
      ...this.#valuesOf("server:", serverShape, isDnsName),
    ];
    const isTaken = named.some((one) => one.name === selector || ("groups" in one && one.groups.includes(selector)));
    return isTaken ? selector : presentSelector(selector, Date.parse(changed_at), this.#hosts);
  }

  #withSuspension<T extends Pick<Device, "public_key">>(device: T): T {
    return this.suspensions.has(device.public_key) ? { ...device, expires_at: SUSPENDED_EXPIRY } : device;
  }

  #restrictions(): Restrictions {
    const blocked = new Set(this.blocks.map(({ name }) => name));
    const keys = new Set(this.devices.map(({ public_key }) => public_key));
    return { isBlocked: (id) => blocked.has(id), isKeyTaken: (key) => keys.has(key) || this.hasEnded(key) };
  }

  #valuesOf<T>(prefix: string, shape: Shape<T>, isValidName = isName): (T & Authored & { name: string })[] {
    return this.#inForce.flatMap((edit) => {
      const name = edit.subject.slice(prefix.length);
      const value: unknown = edit.record.body.value;
      if (!edit.subject.startsWith(prefix) || !isValidName(name) || !hasShape(shape, value)) return [];
      return [{ ...value, ...aboutIn(edit.subject, edit.record.body), name, ...authorship(edit) }];
    });
  }
}

/** Copies the setting of each `proxy:` record into the version of the rule that it names, so that both are merged together. */
function withProxyNotes(edits: readonly Edit[]): readonly Edit[] {
  const textOf = (subject: string, body: JsonObject) => `${subject.slice(subject.indexOf(":"))} ${canonicalJson(body)}`;
  const signed = new Set(
    edits.flatMap(({ subject, record }) => (subject.startsWith("proxy:") ? textOf(subject, record.body) : [])),
  );
  if (signed.size === 0) return edits;
  return edits.map((edit) => {
    const { subject, record } = edit;
    const isUnproxied = subject.startsWith("rule:") && signed.has(textOf(subject, policyBody(noProxyValue(record))));
    return isUnproxied ? { ...edit, record: { ...record, body: { ...record.body, proxy: false } } } : edit;
  });
}

/** The settings that the record of a device or a rule has beside its value. */
function overridesIn(edit: Edit | undefined): DeviceSettings & Pick<Rule, "proxy"> {
  if (edit?.subject.startsWith("rule:") && edit.record.body.proxy === false) return { proxy: false };
  return edit?.subject.startsWith("device:") ? deviceSettingsFrom(edit.record.body.file) : {};
}

/** Returns the descriptive fields in the record of a resource with a field table. Other subjects have none. */
function aboutIn(subject: string, body: Readonly<Record<string, unknown>>): object {
  if (body.about === undefined) return {};
  if (subject === DELEGATION) return descriptiveFieldsIn(DELEGATION_FIELDS, body.about);
  const [type = ""] = subject.split(":");
  return Object.hasOwn(POLICY_FIELDS, type) ? descriptiveFieldsIn(POLICY_FIELDS[type as PolicyType], body.about) : {};
}

function byName(a: { readonly name: string }, b: { readonly name: string }): number {
  return a.name < b.name ? -1 : 1;
}

function publicKeyIn(value: object | undefined): string | undefined {
  return (value as Partial<Device> | undefined)?.public_key;
}
