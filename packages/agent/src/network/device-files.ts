/** What a device needs to know about its gateway, and the gateway's key for devices. */
import { createHash } from "node:crypto";
import type { DeviceTunnel } from "@arctic/client/schema";
import type { Identity, PeerBody } from "@arctic/core";
import { type Access, contains, type Device, without } from "@arctic/core/access";
import { type Cidr, formatCidr, parseCidr } from "@arctic/core/cidr";
import * as z from "zod";
import { hostPortText, parseHostPort } from "../transport/address.ts";

const serviceSchema = z.object({ public_key: z.string().regex(/^[\w-]{43}$/), port: z.int().min(1).max(65_535) });

/** The field `devices` of a peer's record. */
export type DeviceService = z.infer<typeof serviceSchema>;

export function deviceServiceOf(body: PeerBody | undefined): DeviceService | undefined {
  return serviceSchema.safeParse((body as { readonly devices?: unknown } | undefined)?.devices).data;
}

/** The private key follows from the peer's own, so it survives whatever the peer survives, a backup too. */
export function deviceKeyOf({ secretKey }: Identity): Buffer {
  const key = createHash("sha256").update("arctic/device-key/v1\0").update(secretKey).digest();
  // Clamped (RFC 7748 section 5), as WireGuard reports it.
  return Buffer.from(key.map((byte, at) => (at === 0 ? byte & 248 : at === 31 ? (byte & 127) | 64 : byte)));
}

const PRIVATE = ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10"].map(
  (text) => parseCidr(text) as Cidr,
);

/** `undefined` if the gateway serves no devices. */
export function tunnelOfDevice(
  device: Device,
  gateway: PeerBody | undefined,
  access: Access,
  range = "",
): DeviceTunnel | undefined {
  const service = deviceServiceOf(gateway);
  const hosts = gateway?.addresses.flatMap((text) => parseHostPort(text)?.host ?? []) ?? [];
  const [host] = hosts.toSorted((a, b) => rankOf(a) - rankOf(b));
  if (service === undefined || host === undefined) return undefined;
  const endpoint = device.endpoint ?? hostPortText({ host, port: service.port });
  const ways = access.connections((from) => from.device === device.name);
  const hasInternet = ways.some(({ to }) => access.select(to).networks[0]?.isInternet);
  return {
    ...{ gateway_key: service.public_key, endpoint },
    // IPv6 is not carried, and must not go round a full tunnel.
    routes: hasInternet ? ["0.0.0.0/0", "::/0"] : routesOf(device, access, range, parseHostPort(endpoint)?.host),
    reaches: ways.map(({ to, ports }) => ({ to, ports: ports && [...ports] })),
  };
}

/** A device on the road can use a name or a public IPv4 address, seldom IPv6, and never a private address. */
function rankOf(host: string): number {
  const address = parseCidr(`${host}/32`);
  if (host.includes(":")) return 2;
  return address === undefined ? 0 : PRIVATE.some((one) => contains(one, address)) ? 3 : 1;
}

/**
 * All networks, so that a later rule needs no new file. The gateway's own have their real addresses, as for any machine there.
 * Clients that come through a network's other gateway have its mapped ones.
 */
function routesOf({ name, peer_id }: Device, { networks }: Access, range: string, endpoint = ""): string[] {
  const others = networks.filter(
    ({ isInternet, device, addresses }) => !isInternet && device !== name && addresses.family === 4,
  );
  const all = [
    range,
    ...others.flatMap(({ cidr, as = cidr, peer_ids }) => peer_ids.map((peer) => (peer === peer_id ? cidr : as))),
  ].flatMap((text) => parseCidr(text) ?? []);
  const outermost = all.filter((one, at) => all.findIndex((other) => contains(other, one)) === at);
  return outermost.flatMap((one) => without(one, [parseCidr(`${endpoint}/32`) ?? []].flat())).map(formatCidr);
}
