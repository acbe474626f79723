import { readFileSync } from "node:fs";
import { isIP } from "node:net";
import { networkInterfaces } from "node:os";
import { hostPortText, parseHostPort } from "@arctic/controlplane/agent";
import { isContainerBridge } from "@arctic/core/internal/base";
import { isLoopback } from "../../base/transport/address.ts";

/**
 * Allows two observed addresses: some members may see this host in their private network, and others through its NAT.
 */
const MAX_OBSERVED = 2;

/**
 * Adds the source addresses that other members observe for this host, if it does not announce them yet. That happens
 * behind NAT, or if the address has changed since an operator set it. A false report from a member costs only a failed
 * dial.
 */
export function withObservedHosts(addresses: readonly string[], reported: readonly string[], port: number): string[] {
  const announced = new Set(addresses.map((address) => parseHostPort(address)?.host));
  const countByHost = new Map<string, number>();
  for (const host of reported)
    if (isIP(host) !== 0 && !isLoopback(host) && !announced.has(host))
      countByHost.set(host, (countByHost.get(host) ?? 0) + 1);
  const frequent = [...countByHost].sort(([a, m], [b, n]) => n - m || (a < b ? -1 : 1)).slice(0, MAX_OBSERVED);
  const observed = frequent.map(([host]) => hostPortText({ host, port })).sort();
  return [...addresses.slice(0, 16 - observed.length), ...observed];
}

/** Interfaces that the data plane created. Other hosts cannot reach this host at their addresses. */
const OWN_LINKS = /^(arx-|svc-|tempest|arctic)/;

/** Lists `host:port` for each address of this host that another host could reach. Uplink addresses come first. */
export function interfaceAddresses(port: number): string[] {
  const uplinks = linksWithDefaultRoute();
  const on = (isUplink: boolean) =>
    reachableAddresses()
      .filter(({ link }) => uplinks.includes(link) === isUplink)
      .map(({ address }) => hostPortText({ host: address, port }))
      .sort();
  return [...on(true), ...on(false)].slice(0, 16);
}

function linksWithDefaultRoute(): string[] {
  try {
    // The columns are interface, destination, five others, and mask.
    return readFileSync("/proc/self/net/route", "utf8").match(/^\S+(?=\s+0{8}(\s+\S+){5}\s+0{8}\s)/gm) ?? [];
  } catch {
    return [];
  }
}

/** Returns this host's address in each connected network, with the prefix length. */
export function interfaceNetworks(): { readonly link: string; readonly cidr: string }[] {
  return reachableAddresses().flatMap(({ link, cidr }) => (cidr === null ? [] : [{ link, cidr }]));
}

/** Returns the host's IPv4 addresses in LANs and on uplinks. A tunnel has no MAC address. */
export function wiredAddresses(): { cidr: string; link: string; has_default_route: boolean }[] {
  const uplinks = linksWithDefaultRoute();
  return reachableAddresses()
    .filter(({ family, link, mac }) => family === "IPv4" && !isContainerBridge(link) && /[^0:]/.test(mac))
    .flatMap(({ link, cidr }) => (cidr === null ? [] : { cidr, link, has_default_route: uplinks.includes(link) }));
}

function reachableAddresses() {
  return Object.entries(networkInterfaces())
    .filter(([link]) => !OWN_LINKS.test(link))
    .flatMap(([link, addresses]) => (addresses ?? []).map((found) => ({ link, ...found })))
    .filter(({ address, internal }) => !internal && !isLoopback(address) && !/^(169\.254\.|fe80:)/.test(address));
}
