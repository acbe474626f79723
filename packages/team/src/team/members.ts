import type { ClientId, ClusterNode, PeerBody, PeerId } from "@arctic/core";

/** A person or a program of the team. */
export interface Member {
  readonly id: string;
  /** The name of the member's first device. */
  readonly name: string;
  readonly isMe: boolean;
  /** May invite and remove others. */
  readonly isAdmin: boolean;
  /** One of the devices is connected with this one, or it is this one. Others may be reached through a third device. */
  readonly isConnected: boolean;
  readonly devices: readonly TeamDevice[];
}

export interface TeamDevice {
  readonly id: string;
  readonly name: string;
  /** Connected with this device, or this device itself. */
  readonly isConnected: boolean;
}

/** The member that a device belongs to. This also works for a removed device. */
export function memberOf(node: ClusterNode, device: PeerId): string {
  return node.cluster.ownerOf(device) ?? device;
}

export function isAdmin(node: ClusterNode, member: string): boolean {
  return node.cluster.clients.get(member as ClientId)?.scopes.includes("admin") === true;
}

/** The members in the order in which they joined, without those that were removed. */
export function membersOf(node: ClusterNode, self: PeerId): readonly Member[] {
  const mine = memberOf(node, self);
  const devices = devicesOf(node, self);
  const ids = [...new Set(devices.map(({ member }) => member))].sort();
  return ids.map((id) => {
    const own = devices.filter(({ member }) => member === id).map(({ device }) => device);
    const isConnected = own.some((device) => device.isConnected);
    return { id, name: own[0]?.name ?? "", isMe: id === mine, isAdmin: isAdmin(node, id), isConnected, devices: own };
  });
}

function devicesOf(node: ClusterNode, self: PeerId): { readonly member: string; readonly device: TeamDevice }[] {
  const others = node.peers.list().filter(({ standing }) => standing === "member");
  const online = new Set<string>([self, ...others.flatMap(({ peerId, link }) => (link === undefined ? [] : [peerId]))]);
  const all = [...(node.cluster.standing === "member" ? [self] : []), ...others.map(({ peerId }) => peerId)].sort();
  return all.map((id) => {
    const record = node.registry.get("peer", id, id);
    const name = record !== undefined && "body" in record ? (record.body as PeerBody).name : "";
    return { member: memberOf(node, id), device: { id, name, isConnected: online.has(id) } };
  });
}
