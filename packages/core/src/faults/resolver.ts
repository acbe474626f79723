/** Faults of a gateway's DNS resolver. */
import type { Facts, FaultTable } from "./table.ts";

export const RESOLVER_FAULTS = {
  resolver_failed: {
    no_program: () =>
      "it resolves no names, because dnsmasq is not installed: install the package dnsmasq-base (dnsmasq on Fedora and RHEL)",
    not_started: ({ error }: Facts<"error">) =>
      `it resolves no names, because its resolver does not start (${error}): remove the cause, and Arctic starts it again`,
    wrong_answer: ({ server }: Facts<"server">) =>
      `it does not resolve the cluster's names at ${server}: check that no firewall blocks port 61053 on the host, and that AppArmor or SELinux lets dnsmasq read its files`,
    upstreams_fail: ({ servers }: Facts<"servers">) =>
      `it resolves no public names through ${servers}: fix those servers, or specify others in ARCTIC_DNS_UPSTREAMS`,
    zone_fails: ({ domain }: Facts<"domain">) =>
      `it resolves no names in ${domain}: make that domain's servers answer the gateways, or choose others with arctic names forward ${domain} --to ADDRESS`,
    own_traffic_off: ({ domain }: Facts<"domain">) =>
      `it cannot forward ${domain}, because its own programs cannot reach other sites: set ARCTIC_OWN_TRAFFIC=on, and give arctic-dataplane CAP_SYS_ADMIN`,
  },
  /** `domains` is a list with spaces between the names. */
  resolver_port_taken: ({ address, domains, port }: Facts<"address" | "domains" | "port">) =>
    `another program listens on port 53 at ${address}, and its clients do not get Arctic's names: make it forward them to 127.0.0.1 port ${port}, and pass their private addresses. For dnsmasq, add the line server=/${domains.replaceAll(" ", "/")}/127.0.0.1#${port} and the line rebind-domain-ok=/${domains.replaceAll(" ", "/")}/; docs/tasks/names.md has the lines for other programs`,
  /** `via` is the id of the server's gateway. It is empty if the server is at the reporting site. */
  forwarder_down: ({ domain, server }: Facts<"domain" | "server" | "via">) =>
    `the DNS server ${server} does not answer queries for ${domain}: start it, let its firewall accept port 53 from the gateways, or choose another server with arctic names forward ${domain} --to ADDRESS`,
  dns_loop: {
    domain: ({ domain, server }: Facts<"domain" | "server">) =>
      `the DNS server ${server} forwards ${domain} back to Arctic, so queries go in a loop: make that server answer for the domain itself, or choose another server with arctic names forward ${domain} --to ADDRESS`,
    upstream: ({ server }: Facts<"server">) =>
      `it resolves no public names, because its own resolver ${server} forwards them back to it: name a resolver that does not use this gateway in ARCTIC_DNS_UPSTREAMS, or make ${server} forward only Arctic's domains`,
  },
  reverse_loop: ({ domain, server }: Facts<"domain" | "server">) =>
    `the DNS server ${server} lacks a reverse zone, and forwards it back to Arctic, so the gateway no longer asks it for that zone: create a reverse zone for each network there, or run arctic names forward ${domain} --no-reverse`,
  answered_by_resolver: () => "the gateway's own resolver answers it, and needs no rule",
} satisfies FaultTable;
