/** Builds a company as the manual says, and checks that its guests, containers and VLANs are served like its other machines. */
import { withCleanup } from "@arctic/testkit/base/cleanup.ts";
import { forwardPort } from "@arctic/testkit/layouts/wiring.ts";
import { PROBE_SERVER, PROBES } from "@arctic/testkit/probes/probes.ts";
import { must } from "../manual/support/commands.ts";
import { makeSites, type Sites } from "../manual/support/sites.ts";
import {
  ALIAS,
  type Company,
  callsOf,
  type Expectation,
  expectationsOf,
  LAPTOP,
  type Office,
  PHONE,
} from "./companies.ts";

const PYTHON = ["/usr/bin/python3", "-S"];
const SETTLE_LIMIT_MS = 40_000;
const CALL_ATTEMPTS = 3;

/** Returns the differences as human-readable text. */
export async function compareCompany(company: Company): Promise<string[]> {
  const { north, south } = company;
  const sites = await makeSites([north, south]);
  return withCleanup(sites.destroy, async () => {
    const expected = expectationsOf(company);
    const servers = [...new Set(expected.map(({ machine }) => machine))];
    await Promise.all([
      connect(sites, company),
      ...servers.map((machine) => sites.world.start(machine, ...PYTHON, PROBE_SERVER).waitFor(/listening/)),
    ]);
    const endsAt = performance.now() + SETTLE_LIMIT_MS;
    let unmet = await unmetAmong(
      sites,
      expected.filter(({ outcome }) => outcome !== "no answer"),
    );
    while (unmet.length > 0 && performance.now() < endsAt) unmet = await unmetAmong(sites, unmet);
    // A refusal proves something only after the rules have arrived.
    unmet.push(
      ...(await unmetAmong(
        sites,
        expected.filter(({ outcome }) => outcome === "no answer"),
      )),
    );
    unmet.push(...(await unmetCalls(sites, company)));
    return [
      ...unmet.map(({ machine, probe, outcome, seen }) => `${machine} ${probe}: ${seen} instead of ${outcome}`),
      ...(await wrongVerdicts(sites, north, south)),
      ...(await wrongVerdicts(sites, south, north)),
    ];
  });
}

/** At a container's gateway, `access check` and `trace` must say that the container reaches the other gateway. */
async function wrongVerdicts(sites: Sites, { gateway, container, ownAddress }: Office, far: Office): Promise<string[]> {
  if (container === undefined) return [];
  const ask = (command: string): Promise<string> =>
    must(sites, gateway.name, `arctic ${command} ${container.address} ${far.ownAddress} tcp/9000 2>&1 || true`);
  const [verdict, trace] = await Promise.all([ask("access check"), ask("trace")]);
  const isTraced = trace.startsWith(`${ownAddress} → ${far.ownAddress} port 9000, over ${gateway.name}`);
  return [
    ...(verdict.startsWith("allowed by the rule mesh") ? [] : [`${container.name} access check: ${verdict}`]),
    ...(isTraced && /✓ destination/.test(trace) ? [] : [`${container.name} trace: ${trace}`]),
  ];
}

async function connect(sites: Sites, { north, south }: Company): Promise<void> {
  const arctic = (line: string) => must(sites, "north", `arctic ${line}`);
  for (const port of ["tcp/8080", "tcp/61000", "udp/51830", "udp/51840"]) await forwardPort(sites.world, north, port);
  const [founded] = await Promise.all([
    arctic(`init --name north --address ${north.publicAddress}`),
    must(sites, "south", "true"),
  ]);
  await must(sites, "south", `arctic join ${/arctic1:\S+/.exec(founded)?.[0]} --name south`);
  for (const [near, far] of [[north, south] as const, [south, north] as const]) {
    const { gateway, networks, isMasqueraded, ownAddress } = near;
    if (networks.length === 0) await arctic(`networks add ${ownAddress} --peer ${gateway.name} --own-address`);
    for (const [at, cidr] of networks.entries())
      await arctic(
        `networks add ${cidr} --peer ${gateway.name} --name lan-${gateway.name}${at}${isMasqueraded ? " --masquerade" : ""}`,
      );
    await prepareRouter(sites, near, [...far.networks, `10.99.0.0/24`, "10.213.0.0/24"]);
  }
  for (const { name, address } of [LAPTOP, PHONE])
    await arctic(`devices add ${name} --peer north --address ${address} --out ${name}.conf`);
  if ([north, south].some(({ container }) => container !== undefined))
    await arctic(`names add files ${LAPTOP.address} --alias ${ALIAS}`);
  await arctic("access allow --name mesh --from all,laptop --to all,laptop,north.gateway,south.gateway");
  await arctic("access allow --name lans --from phone --to all");
  for (const { name } of [LAPTOP, PHONE]) {
    const file = await must(sites, "north", `cat ${name}.conf`);
    await must(sites, name, `umask 077; echo '${file}' >wg0.conf; wg-quick up ./wg0.conf`);
  }
}

/** Without masquerading, the router sees only the replies of the LAN's servers, and the manual says that it must pass them. */
async function prepareRouter(
  sites: Sites,
  { gateway, router, isMasqueraded }: Office,
  far: readonly string[],
): Promise<void> {
  if (router === gateway.name) return;
  const lines = [
    ...far.map((cidr) => `ip route add ${cidr} via ${gateway.address}`),
    ...(isMasqueraded ? [] : ["nft insert rule ip site passing tcp sport 9000 accept"]),
  ];
  await sites.world.inside(router, "sh", "-ec", lines.join("\n"));
}

/** A busy machine may start one side of a call too late. Each attempt has new ports, and senders that know no path's MTU. */
async function unmetCalls(sites: Sites, company: Company, attempt = 1): Promise<Unmet[]> {
  const calls = callsOf(company, 10_000 + 100 * attempt);
  for (const machine of new Set(calls.map((one) => one.machine)))
    await sites.world.inside(machine, "ip", "route", "flush", "cache");
  const unmet = await unmetAmong(sites, calls);
  return unmet.length === 0 || attempt === CALL_ATTEMPTS ? unmet : unmetCalls(sites, company, attempt + 1);
}

type Unmet = Expectation & { readonly seen: string };

async function unmetAmong(sites: Sites, expected: readonly Expectation[]): Promise<Unmet[]> {
  const byMachine = [...Map.groupBy(expected, ({ machine }) => machine)].map(async ([machine, own]) => {
    const output = await sites.world.inside(machine, ...PYTHON, PROBES, "try", ...own.map(({ probe }) => probe));
    const seenByProbe = JSON.parse(output) as Record<string, string>;
    return own.map((one) => ({ ...one, seen: seenByProbe[one.probe] ?? "" }));
  });
  return (await Promise.all(byMachine))
    .flat()
    .filter(({ seen, outcome }) => seen !== outcome && !seen.startsWith(`${outcome},`));
}
