/** The steps that make a cluster's networks and rules match a compose file. */
import { ApiError, type Client, type Device, type Network, type Rule } from "@arctic/agent/client";
import { accessOf } from "@arctic/agent/client/portable";
import type { PeerId } from "@arctic/core";
import { Access, type AccessDifference, accessDifference, networksOfDevice } from "@arctic/core/access";
import { putRule } from "../access/changes.ts";
import { ruleText } from "../access/view.ts";
import { unlessUnavailable } from "../history/configuration.ts";
import {
  type ComposeDevice,
  type ComposeNetwork,
  type ComposeRule,
  networkOf,
  networksOfDevices,
} from "./access-schema.ts";
import type { Compose } from "./schema.ts";

export interface ObservedAccess {
  readonly networks: readonly Network[];
  readonly rules: readonly Rule[];
  readonly devices?: readonly Device[] | undefined;
  /** Absent unless an operator has set it. */
  readonly deviceRange?: string | undefined;
  readonly requiresApproval: boolean;
}

/** `etag`: what the plan saw. Absent if there was nothing of that name. */
export type AccessStep =
  | { readonly type: "put_network"; readonly network: ComposeNetwork; readonly etag: string | undefined }
  | { readonly type: "put_rule"; readonly rule: ComposeRule; readonly etag: string | undefined }
  | { readonly type: "put_device"; readonly device: ComposeDevice; readonly etag: string | undefined }
  | { readonly type: "put_range"; readonly cidr: string; readonly etag?: undefined }
  | { readonly type: "delete_device"; readonly name: string; readonly etag: string }
  | { readonly type: "delete_network"; readonly name: string; readonly etag: string }
  /** `isReplaced`: it names a network that is deleted, and a later step creates it anew. */
  | { readonly type: "delete_rule"; readonly name: string; readonly etag: string; readonly isReplaced: boolean };

export interface AccessPlan extends AccessDifference {
  readonly steps: readonly AccessStep[];
  /** Networks and rules that are not in the file and stay, such as `rule web`. */
  readonly unlisted: readonly string[];
  /** Present if a network of the file overlaps one that stays. */
  readonly conflict?: string;
}

const NOTHING: ObservedAccess = { networks: [], rules: [], requiresApproval: false };

/** Reads a cluster's networks and rules. Returns `undefined` if the agent is of 0.2, or if the client may not read them. */
export async function observeAccess(client: Client): Promise<ObservedAccess | undefined> {
  try {
    const [networks, rules, status] = await Promise.all([client.allNetworks(), client.allRules(), client.getAccess()]);
    return { networks, rules, ...(await observeDevices(client)), requiresApproval: status.requires_approval };
  } catch (error) {
    if (error instanceof ApiError && ["NOT_FOUND", "FORBIDDEN"].includes(error.code)) return undefined;
    throw error;
  }
}

export async function observeDevices(client: Client): Promise<Pick<ObservedAccess, "devices" | "deviceRange">> {
  const page = await unlessUnavailable(client.listDevices());
  const devices = page?.next_cursor === undefined ? page?.devices : await client.allDevices();
  return { devices, deviceRange: page?.is_range_set ? page.range : undefined };
}

/**
 * Deletions come first, so that no step overlaps what a later one removes. A file without any of these sections leaves them
 * alone, and one without `devices` leaves the devices.
 */
export function planAccess(
  compose: Pick<Compose, "networks" | "access" | "devices" | "device_range">,
  { networks, rules, devices = [], deviceRange }: ObservedAccess = NOTHING,
  idOf: (peer: string) => string | undefined,
  isPruning: boolean,
): AccessPlan {
  if ((compose.networks ?? compose.access ?? compose.devices ?? compose.device_range) === undefined)
    return { steps: [], unlisted: [], opens: [], closes: [] };
  const [wantedNetworks, wantedRules] = [compose.networks ?? [], compose.access ?? []];
  const [otherNetworks, otherRules] = [unnamed(networks, wantedNetworks), unnamed(rules, wantedRules)];
  const [gone, kept] = isPruning ? [otherNetworks, []] : [[], otherNetworks];
  const ofDevices = planDevices(compose.devices, devices, idOf, isPruning);
  const { device_range: range = deviceRange } = compose;
  const goneNames = new Set(gone.map(({ name }) => name));
  const deleted = isPruning
    ? rules.filter((rule) => otherRules.includes(rule) || [...rule.from, ...rule.to].some((one) => goneNames.has(one)))
    : [];
  const resolved = wantedNetworks.map((network) => networkOf(network, idOf));
  const after = new Access(
    [...kept, ...ofDevices.networks, ...resolved],
    [...(isPruning ? [] : otherRules), ...wantedRules],
  );
  const [conflict] = [...resolved, ...(compose.devices ?? [])].flatMap(({ name }) => conflictText(name, after));
  const steps: AccessStep[] = [
    ...deleted.map((rule) => ({
      type: "delete_rule" as const,
      name: rule.name,
      etag: rule.etag,
      isReplaced: !otherRules.includes(rule),
    })),
    ...ofDevices.deletions,
    ...gone.map(({ name, etag }) => ({ type: "delete_network" as const, name, etag })),
    ...wantedNetworks.flatMap((network): AccessStep[] => {
      const current = networks.find(({ name }) => name === network.name);
      const isSame = current !== undefined && networkKey(current) === networkKey(networkOf(network, idOf));
      return isSame ? [] : [{ type: "put_network", network, etag: current?.etag }];
    }),
    ...(range === undefined || range === deviceRange ? [] : [{ type: "put_range" as const, cidr: range }]),
    ...ofDevices.puts,
    ...wantedRules.flatMap((rule): AccessStep[] => {
      const current = rules.find((one) => one.name === rule.name && !deleted.includes(one));
      return current !== undefined && ruleKey(current) === ruleKey(rule)
        ? []
        : [{ type: "put_rule", rule, etag: current?.etag }];
    }),
  ];
  return {
    steps,
    ...(conflict === undefined ? {} : { conflict }),
    unlisted: isPruning
      ? []
      : [
          ...otherNetworks.map(({ name }) => `network ${name}`),
          ...ofDevices.unlisted,
          ...otherRules.map(({ name }) => `rule ${name}`),
        ],
    ...(steps.length === 0 ? { opens: [], closes: [] } : accessDifference(accessOf(networks, rules, devices), after)),
  };
}

function planDevices(
  wanted: readonly ComposeDevice[] | undefined,
  present: readonly Device[],
  idOf: (peer: string) => string | undefined,
  isPruning: boolean,
) {
  const others = unnamed(present, wanted ?? []);
  const [gone, kept] = isPruning && wanted !== undefined ? [others, []] : [[], others];
  const pairs = (wanted ?? []).map((given) => {
    const current = present.find(({ name }) => name === given.name);
    return { current, device: { ...given, address: given.address ?? current?.address } };
  });
  const changed = pairs.filter(
    ({ current, device }) =>
      current === undefined || deviceKey(current, current.peer_id) !== deviceKey(device, idOf(device.peer)),
  );
  return {
    deletions: gone.map(({ name, etag }): AccessStep => ({ type: "delete_device", name, etag })),
    puts: changed.map(({ current, device }): AccessStep => ({ type: "put_device", device, etag: current?.etag })),
    unlisted: wanted === undefined ? [] : kept.map(({ name }) => `device ${name}`),
    networks: [
      ...kept.filter(({ is_expired }) => !is_expired).flatMap(networksOfDevice),
      ...networksOfDevices(
        pairs.map(({ device }) => device),
        idOf,
      ),
    ],
  };
}

function deviceKey(
  { public_key, address, network, groups, expires_at = "", dns, endpoint }: ComposeDevice | Device,
  gateway: string | undefined,
): string {
  return JSON.stringify([
    gateway,
    public_key,
    address,
    network,
    groups.toSorted(),
    Date.parse(expires_at),
    dns,
    endpoint,
  ]);
}

export function isAccessStep(step: { readonly type: string }): step is AccessStep {
  return /^(put|delete)_(network|device|range|rule)$/.test(step.type);
}

/** The network or rule that a step is about. */
export function subjectOf(step: AccessStep): string {
  if (step.type === "put_network") return `network ${step.network.name}`;
  if (step.type === "put_rule") return `rule ${step.rule.name}`;
  if (step.type === "put_device") return `device ${step.device.name}`;
  return step.type === "put_range" ? "range" : `${step.type.slice("delete_".length)} ${step.name}`;
}

export async function applyAccessStep(client: Client, step: AccessStep, idOf: (peer: string) => PeerId): Promise<void> {
  const writer = step.etag === undefined ? client.ifNew() : client.ifMatch(step.etag);
  switch (step.type) {
    case "put_network": {
      const { name, peers, ...network } = step.network;
      return void (await writer.putNetwork(name, { ...network, peer_ids: peers.map(idOf) }));
    }
    case "put_rule": {
      const { name, ...rule } = step.rule;
      return void (await putRule(writer, name, rule));
    }
    case "put_device": {
      const { name, peer, ...device } = step.device;
      return void (await writer.putDevice(name, { ...device, peer_id: idOf(peer) }));
    }
    case "put_range":
      return client.putDeviceRange(step.cidr);
    case "delete_device":
      return writer.deleteDevice(step.name);
    case "delete_network":
      return writer.deleteNetwork(step.name);
    case "delete_rule":
      return writer.deleteRule(step.name);
  }
}

export function accessStepText(step: AccessStep): string {
  const verb = step.etag === undefined ? "create" : "update";
  switch (step.type) {
    case "put_network": {
      const { name, cidr, as, peers, groups, masquerade } = step.network;
      const more = [
        as && ` as ${as}`,
        ` behind ${peers.join(",")}`,
        groups.length > 0 && `, in ${groups.join(",")}`,
        masquerade && ", masqueraded",
      ];
      return `${verb} network ${name}: ${cidr}${more.filter(Boolean).join("")}`;
    }
    case "put_rule":
      return `${verb} rule ${step.rule.name}: ${ruleText(step.rule)}`;
    case "put_device":
      return `${verb} device ${step.device.name} at ${step.device.peer}`;
    case "put_range":
      return `set the range of devices to ${step.cidr}`;
    case "delete_device":
    case "delete_network":
      return `delete ${subjectOf(step)}: it is not in the file`;
    case "delete_rule":
      return `delete rule ${step.name}: ${step.isReplaced ? "it names a network that is not in the file" : "it is not in the file"}`;
  }
}

function unnamed<T extends { readonly name: string }>(
  all: readonly T[],
  listed: readonly { readonly name: string }[],
): T[] {
  const names = new Set(listed.map(({ name }) => name));
  return all.filter(({ name }) => !names.has(name));
}

function conflictText(name: string, access: Access): string[] {
  const conflict = access.conflictOf(name);
  return conflict === undefined ? [] : [`the network ${name} ${conflict}`];
}

function networkKey({ cidr, as, peer_ids, groups, masquerade }: ReturnType<typeof networkOf>): string {
  return JSON.stringify([cidr, as, peer_ids, groups.toSorted(), masquerade]);
}

function ruleKey({ from, to, ports, proxy = true }: ComposeRule | Rule): string {
  return JSON.stringify([proxy, ...[from, to, ports].map((list) => list && [...new Set(list)].sort())]);
}
