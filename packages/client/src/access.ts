/** The client's methods for networks, rules and approvals. */

import { setTimeout as sleep } from "node:timers/promises";
import { type Decider, msFromRfc3339, type PeerId, type ServiceId, type SignedRecord } from "@arctic/core";
import { APPROVALS_REQUIRED, type Subject } from "@arctic/core/access";
import { backoffMs } from "@arctic/core/internal/base";
import { ApiError, ConnectionError } from "./http/error.ts";
import { withoutReadOnlyFields } from "./http/read-only-fields.ts";
import type { CallHeaders, HttpSession, Parts } from "./http/session.ts";
import { allItems, nameMethods, statementsFor } from "./names.ts";
import { issuedFileOf } from "./portable/issued-file.ts";
import type { Grant } from "./schema/access.ts";
import { type PolicyChange, policyChangesSchema } from "./schema/change-set.ts";
import type {
  Device,
  DeviceInput,
  DeviceSettings,
  DeviceWithTunnel,
  Failover,
  FailoverInput,
} from "./schema/device.ts";
import type { Network, NetworkInput } from "./schema/network.ts";
import type { BodyOf } from "./schema/operations.ts";
import { OPERATIONS, type OperationName, type QueryOf, type ReplyOf } from "./schema/operations.ts";
import type { DeviceState } from "./schema/report.ts";
import type { Conflict, RevokedKey } from "./schema/revocation.ts";
import type { Rule, RuleInput } from "./schema/rule.ts";
import type { PlannedService, Service } from "./schema/service.ts";
import { signInMethods } from "./sign-in.ts";
import { changeSetRequestSchema, signSet, statementsOf, statementsOfSet } from "./signing/change-set.ts";
import { grantOf, grantOfWhole, withApproval } from "./signing/service-grant.ts";
import {
  deviceStatements,
  dismissalStatements,
  networkStatements,
  type SigningFacts,
  type Statement,
  signingFactsSchema,
  withKnowledge,
} from "./signing/statements.ts";

/** How often to sign again. Another operator may change the subject between the agent's request and our signature. */
const SIGNING_TRIES = 5;
const RETRY_MS = 25;

export function accessMethods(session: HttpSession, extra: CallHeaders) {
  const call = <N extends OperationName>(name: N, parts: Parts = {}, headers = extra) =>
    session.call(OPERATIONS[name], parts, headers) as Promise<ReplyOf<N>>;

  /**
   * Sends a write, and sends it again with signatures for as long as the agent asks for them.
   * @param signerFor returns the function that signs what a refusal asks for, or `undefined` if it asks for nothing
   */
  const withSignatures = async <Reply>(
    send: (records: readonly SignedRecord[] | undefined) => Promise<Reply>,
    signerFor: (details: unknown) => ((by: Decider) => SignedRecord[]) | undefined,
    headers: CallHeaders,
  ): Promise<Reply> => {
    let records: readonly SignedRecord[] | undefined;
    for (let tries = 0; ; tries += 1) {
      try {
        return await send(records);
      } catch (error) {
        const maySign = error instanceof ApiError && session.canSign && tries < SIGNING_TRIES;
        const sign = maySign ? signerFor(error.details) : undefined;
        if (sign === undefined) throw error;
        // Behind a load balancer, two agents may disagree until gossip has reached both.
        if (tries > 1) await sleep(backoffMs(tries, RETRY_MS));
        records = await session.decision(sign, headers);
      }
    }
  };

  /**
   * Sends a single write, and signs its policy records if the agent asks for that.
   * @param statementsIn returns what to sign, given the agent's facts and the value that it proposes
   */
  const signed = <N extends OperationName>(
    name: N,
    parts: Parts,
    statementsIn: (facts: SigningFacts, proposed: object) => readonly Statement[],
    headers = extra,
  ): Promise<ReplyOf<N>> => {
    const signerFor = (asked: unknown) => {
      const details = asked as Asked | undefined;
      if (details?.subject === undefined) return undefined;
      const facts = signingFactsSchema.parse(details.facts ?? {});
      const statements = withKnowledge(statementsIn(facts, details.value ?? {}), facts.knowledge);
      if (statements[0]?.subject !== details.subject) return undefined;
      return (by: Decider) => signSet({ ...by, after: msFromRfc3339(details.after) }, [statements]);
    };
    return withSignatures((decision) => call(name, { ...parts, decision }, headers), signerFor, headers);
  };

  /** Disables relaying. An approval must be proposed by the agent that was called, not by a peer behind it. */
  const direct: CallHeaders = { peer: undefined, idempotencyKey: undefined };
  const approve = (service_id: ServiceId, body: Grant) => {
    const checked = (_: SigningFacts, proposed: object) =>
      just(`approval:${service_id}`, withinGrant(proposed, body, session.currentEndpoint));
    return signed("approveService", { params: { service_id }, body }, checked, direct);
  };
  const end = (service_id: ServiceId) =>
    signed("endService", { params: { service_id } }, () => just(`approval:${service_id}`, undefined), {
      ...direct,
      ifMatch: extra.ifMatch,
    });
  /** Returns false if the credential cannot sign, because peers know only the hash of its secret. Throws all other errors. */
  const ignoreIfUnsupported = (error: unknown): false => {
    if (error instanceof ApiError && error.code === "FORBIDDEN" && session.hasStandIn) return false;
    throw error;
  };
  const nameOf = (name: string): string => OPERATIONS.putRule.params.safeParse({ name }).data?.name ?? name;

  /** Sends a request that changes a service, and then approves the settings that the request names. */
  const approved = async <N extends OperationName>(name: N, parts: Parts): Promise<ReplyOf<N>> => {
    const reply = await call(name, parts);
    const { serviceId, grant } = (session.canSign && grantOf({ name, ...parts, reply })) || {};
    if (serviceId === undefined || grant === undefined) return reply;
    const approval = approve(serviceId, grant).then(() => true, ignoreIfUnsupported);
    const failed = (error: unknown) => {
      // The disk filled up after the write was stored. The write stands, and the reply shows that it awaits approval.
      if (error instanceof ApiError && error.status === 507) return false;
      throw halfDone(serviceId, error);
    };
    if (!(await approval.catch(failed))) return reply;
    const read = () => call("getService", { params: { service_id: serviceId } }, direct).catch(() => undefined);
    const isApproved = name === "updateService" && (await read())?.approval === "approved";
    return withApproval({ name, reply }, isApproved) as ReplyOf<N>;
  };

  const methods = {
    ...nameMethods(call, signed),
    ...signInMethods(call, signed),
    /**
     * Changes many networks, devices and rules at once. The agent stores all of the changes or none, in any order, and
     * gateways enforce them together.
     * @param joining hosts that the changes may name although they are not members yet
     * @param undo the ids of others' deletions and restrictions that the changes may undo, or `all`. Any other such
     * change is refused with `UNDOES_CHANGES`.
     */
    applyChanges: (
      changes: readonly PolicyChange[],
      { joining, undo }: { readonly joining?: readonly PeerId[]; readonly undo?: readonly string[] | undefined } = {},
    ) => {
      const signerFor = (details: unknown) => {
        const asked = changeSetRequestSchema.safeParse(details).data;
        if (asked === undefined) return undefined;
        const groups = statementsOfSet(policyChangesSchema.parse(changes), asked.facts_by_change);
        return (by: Decider) => signSet({ ...by, after: msFromRfc3339(asked.after) }, groups);
      };
      return withSignatures(
        (records) =>
          call("applyChanges", { body: { changes, joining, undo: undo?.length ? undo : undefined, records } }),
        signerFor,
        extra,
      );
    },
    /**
     * Validates changes as `applyChanges` does, returns their effects, and stores nothing.
     * @param joining hosts that are not members yet, but will be before the changes are applied
     * @param services services that the caller will change or delete before the changes are applied
     */
    checkChanges: (
      changes: readonly PolicyChange[],
      {
        joining,
        services,
      }: { readonly joining?: readonly PeerId[]; readonly services?: readonly PlannedService[] } = {},
    ) => call("checkChanges", { body: { changes, joining, services: services?.length ? services : undefined } }),

    listNetworks: (query: QueryOf<"listNetworks"> = {}) => call("listNetworks", { query }),
    /** All pages of `listNetworks`. */
    allNetworks: (): Promise<Network[]> => allItems(call, "listNetworks", "networks"),
    /** Creates or replaces the network with this name. `body.name` renames the network, and its rules follow. */
    putNetwork: (name: string, network: NetworkInput) => {
      const body = withoutReadOnlyFields(OPERATIONS.putNetwork, network);
      return signed("putNetwork", { params: { name }, body }, statementsFor({ type: "network", name, value: body }));
    },
    deleteNetwork: (name: string) =>
      signed("deleteNetwork", { params: { name } }, ({ typed }) =>
        networkStatements(nameOf(name), undefined, { typed }),
      ),

    listDevices: (query: QueryOf<"listDevices"> = {}) => call("listDevices", { query }),
    /** All pages of `listDevices`: the devices that operators have signed. */
    allDevices: (): Promise<Device[]> => allItems(call, "listDevices", "devices"),
    /** Like `allDevices`, but includes the devices that people have enrolled. */
    allDevicesWithEnrolled: (): Promise<Device[]> => allItems(call, "listDevices", "devices", { enrolled: "true" }),
    getDevice: (name: string) => call("getDevice", { params: { name } }),
    /**
     * Adds or replaces the device with this name. Unless `reinstate` is true, the agent refuses a revoked key with
     * `KEY_REVOKED`, and the name of a deleted device that a rule still allows with `CONFLICT`.
     */
    putDevice: (
      name: string,
      device: DeviceInput,
      { reinstate }: { readonly reinstate?: boolean | undefined } = {},
    ) => {
      const body = withoutReadOnlyFields(OPERATIONS.putDevice, device, nameOf(name));
      return signed(
        "putDevice",
        { params: { name }, query: { reinstate }, body },
        statementsFor({ type: "device", name, value: body }),
      );
    },
    listRevokedKeys: (query: QueryOf<"listRevokedKeys"> = {}) => call("listRevokedKeys", { query }),
    /** All pages of `listRevokedKeys`. */
    allRevokedKeys: (): Promise<RevokedKey[]> => allItems(call, "listRevokedKeys", "revoked_keys"),
    /** Deletes a device and revokes its key. For an enrolled device, the revocation is the only record. */
    deleteDevice: (name: string) =>
      signed("deleteDevice", { params: { name } }, ({ public_key, ...facts }) =>
        public_key === undefined
          ? deviceStatements(nameOf(name), undefined, facts)
          : statementsOf({ type: "revoked_key", name: nameOf(name), value: { public_key } }, facts),
      ),
    /**
     * Records that the WireGuard file built from this reply of `getDevice` or `putDevice` was issued. The device's
     * `file_status` then refers to that file.
     */
    recordDeviceFile: async (device: DeviceWithTunnel) => {
      const body = issuedFileOf(device);
      return signed("recordDeviceFile", { params: { name: device.name }, body }, () =>
        just(`issued:${nameOf(device.name)}`, OPERATIONS.recordDeviceFile.body.parse(body)),
      );
    },
    getDeviceDefaults: () => call("getDeviceDefaults"),
    /** Replaces all device defaults. Files that were already issued do not change: see each device's `file_status`. */
    putDeviceDefaults: (defaults: DeviceSettings) => {
      const body = withoutReadOnlyFields(OPERATIONS.putDeviceDefaults, defaults);
      return signed("putDeviceDefaults", { body }, statementsFor({ type: "device_defaults", value: body }));
    },
    putDeviceRange: (cidr: string) =>
      signed("putDeviceRange", { body: { cidr } }, statementsFor({ type: "device_range", value: { cidr } })),

    listFailovers: () => call("listFailovers"),
    /** The groups of gateways between which devices fail over. */
    allFailovers: (): Promise<Failover[]> => call("listFailovers").then(({ failovers }) => failovers),
    /** Returns the state of the answering gateway's resolver, and its recent clients. */
    getResolver: () => call("getResolver", {}),
    /** Turns the answering gateway's resolver on or off. */
    putResolver: (body: BodyOf<"putResolver">) => call("putResolver", { body }),
    /** Throws unless the called gateway can take over a WireGuard server, once that server's port is free. */
    checkImportedServer: (body: BodyOf<"checkImportedServer">) => call("checkImportedServer", { body }),
    /** Gives the called gateway the secrets of a WireGuard server. Add the server's clients with `applyChanges`. */
    putImportedServer: (body: BodyOf<"putImportedServer">) => call("putImportedServer", { body }),
    /** Returns the called gateway to its own key and port for devices. */
    deleteImportedServer: () => call("deleteImportedServer", {}),
    /**
     * Lets gateways serve each other's devices, and gives them all the same private key. Without `force`, the agent
     * refuses if a gateway's existing devices would need new files.
     */
    putFailover: (name: string, failover: FailoverInput, { force = false }: { readonly force?: boolean } = {}) => {
      const body = withoutReadOnlyFields(OPERATIONS.putFailover, failover, nameOf(name));
      return signed(
        "putFailover",
        { params: { name }, query: { force }, body },
        statementsFor({ type: "failover", name, value: body }),
      );
    },
    /** Returns each gateway to its own key and its own devices. The gateways may have kept the shared key. */
    deleteFailover: (name: string) =>
      signed("deleteFailover", { params: { name } }, statementsFor({ type: "failover", name, value: null })),

    listRules: (query: QueryOf<"listRules"> = {}) => call("listRules", { query }),
    /** All pages of `listRules`. */
    allRules: (): Promise<Rule[]> => allItems(call, "listRules", "rules"),
    /** Creates or replaces the access rule with this name. */
    putRule: (name: string, rule: RuleInput) => {
      const body = withoutReadOnlyFields(OPERATIONS.putRule, rule, nameOf(name));
      return signed("putRule", { params: { name }, body }, statementsFor({ type: "rule", name, value: body }));
    },
    deleteRule: (name: string) =>
      signed("deleteRule", { params: { name } }, statementsFor({ type: "rule", name, value: null })),
    /** Checks whether a connection is allowed. `port` is a protocol with its port, such as `tcp/22` or `icmp`. */
    checkAccess: (query: QueryOf<"checkAccess">) => call("checkAccess", { query }),
    /** Returns the allowed access between each pair of networks, groups and devices. */
    getAccessMatrix: (query: QueryOf<"getAccessMatrix"> = {}) => call("getAccessMatrix", { query }),
    listDeviceStates: (query: QueryOf<"listDeviceStates"> = {}) => call("listDeviceStates", { query }),
    /** Returns whether each device is connected. The answering peer asks the gateways. */
    allDeviceStates: (): Promise<DeviceState[]> => allItems(call, "listDeviceStates", "states"),

    /** Like `allDeviceStates`, but includes the devices that people have enrolled. */
    allDeviceStatesWithEnrolled: (): Promise<DeviceState[]> =>
      allItems(call, "listDeviceStates", "states", { enrolled: "true" }),

    listConflicts: (query: QueryOf<"listConflicts"> = {}) => call("listConflicts", { query }),
    /** All pages of `listConflicts`. */
    allConflicts: (): Promise<Conflict[]> => allItems(call, "listConflicts", "conflicts"),
    /**
     * Resolves a conflict by signing its kept version again. Fails if the subject changed after the conflict was read.
     */
    dismissConflict: ({ subject, kept: { value } }: Pick<Conflict, "subject" | "kept">) =>
      signed("dismissConflict", { body: { subject, value } }, () => dismissalStatements(subject as Subject, value)),

    getAccess: () => call("getAccess"),
    /** Makes exits carry only approved services from now on. This cannot be undone. */
    requireApproval: () => signed("requireApproval", {}, () => just(APPROVALS_REQUIRED, {})),
    /** Approves a service as it was read: its source, target, routes and flags. */
    approveService: (service: Service) => approve(service.id, grantOfWhole(service)),
    /**
     * Ends a service without involving its source peer. The exit refuses the service, and the source deletes it once
     * the decision arrives there.
     */
    endService: end,
    /** Ends a service, even if its source peer is offline. */
    deleteService: async (service_id: ServiceId): Promise<undefined> => {
      const isEnded = session.canSign && (await end(service_id).then(() => true, ignoreIfUnsupported));
      const parts = { params: { service_id } };
      if (!isEnded) return call("deleteService", parts);
      // The service has ended even if this call fails. It only makes the source delete its record at once.
      await call("deleteService", parts).catch((error: unknown) => {
        if (!(error instanceof ApiError || error instanceof ConnectionError)) throw error;
      });
    },
  };
  return { methods, approved };
}

interface Asked {
  readonly subject: string;
  readonly after: string;
  readonly value?: object;
  readonly facts?: unknown;
}

const just = (subject: Statement["subject"], value: object | undefined): Statement[] => [{ subject, value }];

/** Returns the proposed approval. Throws ApiError if it differs from the grant in a field that the grant names. */
function withinGrant(
  proposed: object,
  { changed_routes: _, follows_rules: __, ...grant }: Grant,
  endpoint: string,
): object {
  const fields = proposed as Readonly<Record<string, unknown>>;
  const text = (value: unknown) => JSON.stringify(value ?? null, ["route_id", "source_cidr", "dest_cidr"]);
  const given = Object.entries(grant).filter(([, value]) => value !== undefined);
  const [changed] = given.find(([key, value]) => text(value) !== text(fields[key])) ?? [];
  if (changed === undefined) return proposed;
  throw new ApiError(
    endpoint,
    422,
    "REPLY_MALFORMED",
    `the agent asks to approve another ${changed} than was requested`,
  );
}

/** Builds the error for a service that was saved but not approved. It must not imply that nothing has changed. */
function halfDone(serviceId: ServiceId, error: unknown): unknown {
  if (!(error instanceof ApiError || error instanceof ConnectionError)) return error;
  const cause = error instanceof ConnectionError ? error.reason : error.message;
  const message = `the service was saved, but not approved (${cause}): check it, and run "arctic services approve ${serviceId}"`;
  return error instanceof ApiError
    ? new ApiError(error.endpoint, 500, error.code, message, error.details)
    : new ConnectionError(error.endpoint, message, true);
}
