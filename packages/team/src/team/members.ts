import type { ClusterNode, PeerId } from "@arctic/core";
import { type Device, isAdmin, nameOf } from "@arctic/host/internal";

/** A person or a program of the team. */
export interface Member {
  readonly id: string;
  /** The name of the member's first device. */
  readonly name: string;
  readonly isMe: boolean;
  /** Whether the member may invite and remove others. */
  readonly isAdmin: boolean;
  /**
   * True if one of the member's devices is this device, or is directly connected to it. Other members may still be
   * reachable through a third device.
   */
  readonly isConnected: boolean;
  readonly devices: readonly TeamDevice[];
}

export interface TeamDevice {
  readonly id: string;
  readonly name: string;
  /** True for this device, and for a device that is directly connected to it. */
  readonly isConnected: boolean;
}

/** The member that a device belongs to. This also works for a removed device. */
export function memberOf(node: ClusterNode, device: PeerId): string {
  return node.cluster.ownerOf(device) ?? device;
}

/** The members in the order in which they joined, excluding removed members. */
export function membersOf(self: Device): readonly Member[] {
  const { node } = self;
  const mine = memberOf(node, self.id);
  const devices = devicesOf(self);
  const ids = [...new Set(devices.map(({ member }) => member))].sort();
  return ids.map((id) => {
    const own = devices.filter(({ member }) => member === id).map(({ device }) => device);
    const isConnected = own.some((device) => device.isConnected);
    return { id, name: own[0]?.name ?? "", isMe: id === mine, isAdmin: isAdmin(node, id), isConnected, devices: own };
  });
}

function devicesOf(own: Device): { readonly member: string; readonly device: TeamDevice }[] {
  const { node } = own;
  const others = node.peers.list().filter(({ standing }) => standing === "member");
  const connected = new Set([own.id, ...own.linked()]);
  const all = [...(node.cluster.standing === "member" ? [own.id] : []), ...others.map(({ peerId }) => peerId)].sort();
  return all.map((id) => ({
    member: memberOf(node, id),
    device: { id, name: nameOf(node, id), isConnected: connected.has(id) },
  }));
}
