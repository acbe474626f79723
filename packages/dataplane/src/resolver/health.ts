/** The resolver's health check: asks port 53, as a client does, for one name in every zone and for a public name. Pure. */

import type { Fault } from "@arctic/core/faults";
import { fault } from "@arctic/core/faults";
import { profileOf } from "../base/path-profiles.ts";
import { CHECKS_TIMING } from "../base/timing/resolver.ts";
import type { HostFaultCode } from "../plan/contract/inspection.ts";
import { RESOLVER_PORT } from "../plan/contract/resolver.ts";
import type { Probe, ProbeOutcome } from "./canary-probes.ts";
import { canaryIn, privateCanaryIn, probedAliasesOf } from "./configuration.ts";
import type { Forwarding } from "./forwarders.ts";

/** This label does not exist, so its answer is never cached. */
const LABEL = "_arctic-check";

export interface ResolverSite {
  readonly forwarding: Forwarding;
  /** The host's addresses whose port 53 leads to this resolver, and those where another program has it. */
  readonly served: readonly string[];
  readonly taken: readonly string[];
  /** Empty if this site has never resolved a public name, as without a connection to the internet. */
  readonly upstreams: readonly string[];
  /** The first of the host's resolvers, if all of them forward back to this resolver. */
  readonly loopingUpstream: string | undefined;
  readonly isMetered: boolean;
}

export interface Question extends Probe {
  readonly expected: ProbeOutcome;
  /** The problem that any other outcome means. */
  readonly fault: Fault<HostFaultCode>;
}

type OutcomeOf = (probe: Probe) => ProbeOutcome | undefined;

export function questionsFor(site: ResolverSite, outcomeOf: OutcomeOf): Question[] {
  const { forwarding, served, taken, upstreams, loopingUpstream, isMetered } = site;
  const server = served[0] ?? `127.0.0.1:${RESOLVER_PORT}`;
  const forCluster = {
    canary: canaryIn(forwarding.served.domain),
    everyMs: CHECKS_TIMING.localProbeEveryMs,
    expected: "forwards" as const,
  };
  const questionIn = (zone: string, everyMs: number, found: Fault<HostFaultCode>): Question => ({
    server,
    canary: `${LABEL}.${zone}`,
    everyMs,
    expected: "answers",
    fault: found,
  });
  const ofPublic =
    loopingUpstream === undefined
      ? fault("resolver_failed", { cause: "upstreams_fail", servers: upstreams.join(", ") })
      : fault("dns_loop", { cause: "upstream", server: loopingUpstream });
  const expectsPublic = upstreams.length > 0 || loopingUpstream !== undefined;
  const ofZones = forwarding.served.forwards.flatMap(({ domain }) => {
    const servers = forwarding.checks.filter(({ canary }) => canary === canaryIn(domain));
    // If no server is usable, the faults of the servers already name the cause.
    if (!servers.some((one) => outcomeOf(one) !== undefined && one.faultOf(outcomeOf(one)) === undefined)) return [];
    const everyMs = Math.max(...servers.map((one) => one.everyMs));
    return questionIn(domain, everyMs, fault("resolver_failed", { cause: "zone_fails", domain }));
  });
  return [
    { ...forCluster, server, fault: fault("resolver_failed", { cause: "wrong_answer", server }) },
    ...taken.slice(0, 1).flatMap((address) => {
      const zones = [forwarding.served.domain, ...domainsElsewhere(site)];
      const asked = { ...forCluster, server: address, fault: portTaken(zones, address) };
      // That program may also ask a domain's servers itself. A canary that it does not forward goes to the internet.
      const everyMs = profileOf({ isMetered }).dnsProbeEveryMs;
      const working = domainsElsewhere(site).filter((domain) =>
        ofZones.some(({ canary }) => canary === `${LABEL}.${domain}`),
      );
      return [
        { ...asked, canary: privateCanaryIn(forwarding.served.domain) },
        ...working.map((domain) => ({ ...asked, canary: canaryIn(domain), orZone: domain, everyMs })),
        ...probedAliasesOf(forwarding.served).map((name) => ({
          ...asked,
          canary: canaryIn(name),
          everyMs,
          fault: portTaken([name], address),
        })),
      ];
    }),
    ...(expectsPublic ? [questionIn("example.org", profileOf({ isMetered }).dnsProbeEveryMs, ofPublic)] : []),
    ...ofZones,
  ];
}

/** If the first question fails, the resolver itself does not answer, and the other questions fail for that reason. */
export function faultsFrom(questions: readonly Question[], outcomeOf: OutcomeOf): Fault<HostFaultCode>[] {
  const failed = questions.filter((question) => (outcomeOf(question) ?? question.expected) !== question.expected);
  const found = new Set((failed[0] === questions[0] ? failed.slice(0, 1) : failed).map((question) => question.fault));
  // One line in the other program's configuration cures all the names.
  const taken = [...found].filter(({ code }) => code === "resolver_port_taken");
  const names = taken.flatMap(({ facts }) => facts.domains?.split(" ") ?? []);
  const merged = taken.slice(0, 1).map(({ facts }) => portTaken(names, facts.address ?? ""));
  return [...merged, ...found.difference(new Set(taken))];
}

/** The forwarded domains that the program with port 53 does not serve itself. */
function domainsElsewhere({ forwarding, taken }: ResolverSite): string[] {
  const elsewhere = forwarding.served.forwards.filter(
    ({ servers }) => !servers.some((server) => taken.includes(server)),
  );
  return elsewhere.map(({ domain }) => domain);
}

function portTaken(names: readonly string[], address: string): Fault<HostFaultCode> {
  return fault("resolver_port_taken", { address, domains: [...new Set(names)].join(" "), port: String(RESOLVER_PORT) });
}
