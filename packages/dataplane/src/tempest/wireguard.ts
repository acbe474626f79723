import type { Within } from "../base/linux/namespace.ts";
import { type Runner, runOrThrow } from "../base/linux/runner.ts";
import { KEEPALIVE_S } from "../base/timing/tempest.ts";
import { type HostLink, linksFromIp } from "../plan/desired/host-links.ts";

/** The address and UDP port of a WireGuard peer. */
export interface WireguardEndpoint {
  readonly address: string;
  readonly port: number;
}

/** The location of the interface. Its UDP socket always stays in the host's namespace. */
export interface WireguardPlace {
  readonly name: string;
  /** Runs programs in the host's namespace. */
  readonly runner: Runner;
  /** The namespace of the interface. Undefined for the host's namespace. */
  readonly inner: { readonly runner: Runner; readonly path: string; readonly within: Within } | undefined;
}

/** A WireGuard interface, of the kernel or of `wireguard-go`. The reconciler sets its address, MTU, alias and state. */
export interface Wireguard {
  /** Creates the interface, or uses the existing interface. Idempotent. Returns the milliseconds until it can send. */
  up(): Promise<number>;
  /** Sets the key, port and peers, if they differ. Sessions of unchanged peers continue. Needs `up`. */
  configure(config: WireguardConfig): Promise<void>;
  /**
   * Lets the host's routes choose the source address for each peer again. `wireguard-go` keeps sending from an address
   * that the host has lost, until its next handshake. The kernel's WireGuard needs no help.
   */
  forgetSources?(): Promise<void>;
  /** The status by public key, base64url. Empty while the interface is down. */
  status(): Promise<ReadonlyMap<string, WireguardPeerStatus>>;
  /** Deletes the interface, even if a killed predecessor left it. Another program's interface stays. Idempotent. */
  down(): Promise<void>;
}

export interface WireguardConfig {
  /** 32 bytes. */
  readonly privateKey: Uint8Array;
  readonly listenPort: number;
  readonly peers: readonly WireguardPeer[];
}

/** Keys are 32 bytes, base64url. */
export type WireguardPeer =
  | {
      readonly type: "carrying";
      readonly publicKey: string;
      readonly endpoint: WireguardEndpoint;
      /** `address:port` at which the peer was last seen. A key that takes over the traffic starts there instead of at `endpoint`. */
      readonly lastEndpoint?: string | undefined;
      readonly overlayAddress: string;
      /** The CIDRs of the networks whose packets travel without VXLAN. */
      readonly networks?: readonly string[];
      /** WireGuard sends an absent peer no keepalives, and so no handshakes without traffic. */
      readonly isAbsent?: boolean;
      /** The interval between keepalives, or 0 for none. Default: {@link KEEPALIVE_S}. */
      readonly keepaliveS?: number;
    }
  /** A device, which connects from any address. */
  | {
      readonly type: "roaming";
      readonly publicKey: string;
      readonly presharedKey?: string | undefined;
      readonly allowedIps: readonly string[];
      /** The interval between keepalives. Default: none. */
      readonly keepaliveS?: number | undefined;
      /**
       * `address:port`. WireGuard starts a handshake with this endpoint, triggered by a keepalive that the next
       * configuration turns off.
       */
      readonly lastEndpoint?: string | undefined;
    }
  /** A peer's other key. WireGuard accepts its handshakes but sends nothing to it. */
  | { readonly type: "standby"; readonly publicKey: string };

export interface WireguardPeerStatus {
  /** `address:port` that WireGuard sends to now. Undefined if it knows none. */
  readonly endpoint?: string | undefined;
  /** Milliseconds since the epoch. Undefined before the first handshake. */
  readonly handshakeAt: number | undefined;
  /** Set if `handshakeAt` is rounded down to a multiple of this many milliseconds. */
  readonly precisionMs?: number;
  readonly bytesIn: number;
  readonly bytesOut: number;
}

export function endpointText({ address, port }: WireguardEndpoint): string {
  return address.includes(":") ? `[${address}]:${port}` : `${address}:${port}`;
}

/** Whether the links carry the packets for this endpoint, because UDP does not pass. */
export const isOverLinks = (endpoint: string | undefined): boolean => endpoint?.startsWith("127.0.0.1:") === true;

/** Reads the endpoint of a status. Undefined if there is none, or if the links carry its packets. */
export function directEndpoint(text: string | undefined): WireguardEndpoint | undefined {
  const [, address, port] = /^\[?([^\]]+)\]?:(\d+)$/.exec(text ?? "") ?? [];
  return address === undefined || isOverLinks(text) ? undefined : { address, port: Number(port) };
}

/** Returns undefined if the namespace has no such interface. Throws if `ip` fails. */
export async function findLink(runner: Runner, name: string): Promise<HostLink | undefined> {
  // Without -d, ip leaves out the alias, which tells whose interface it is.
  const { code, stdout } = await runner.run(["ip", "-d", "-j", "address", "show", "dev", name]);
  // ip exits with the same code for a missing interface as for other errors. List all interfaces to tell the two cases
  // apart.
  const listing = code === 0 ? stdout : await runOrThrow(runner, ["ip", "-d", "-j", "address", "show"]);
  return linksFromIp(listing).find((link) => link.name === name);
}

/** WireGuard stores a private key with five bits fixed (RFC 7748, section 5). */
export function clamped(key: Buffer): Buffer {
  const copy = Buffer.from(key);
  copy.writeUInt8(copy.readUInt8(0) & 248, 0);
  copy.writeUInt8((copy.readUInt8(31) & 127) | 64, 31);
  return copy;
}
