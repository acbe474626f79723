/** Compares the answers of the gateways' resolvers with the model. */
import { setTimeout as sleep } from "node:timers/promises";
import { familyOf, type Gateway, type Setup, siteOf } from "../model/layout.ts";
import { answerAt, serversOf } from "../model/names.ts";
import { isGateway, type State } from "../model/state.ts";
import type { Sites } from "../sites.ts";
import { wrongPublicAnswersAt } from "./public-names.ts";

/** Each gateway asks its own resolver, because some of the gateways' firewalls admit no client. */
const DIG = ["dig", "+short", "+tries=1", "+time=1", "-p", "61053", "@127.0.0.1"];
const PAUSE_MS = 500;

/** A resolver that has answered once must resolve public names in every later state. */
const startedBySites = new WeakMap<Sites, Set<Gateway>>();

/** Asks every working gateway for every named server and for public names, until all answers are right or `endsAt` has passed. */
export async function wrongAddressesUntil(sites: Sites, setup: Setup, state: State, endsAt: number): Promise<string[]> {
  const gateways = setup.hosts
    .map(({ name }) => name)
    .filter((name) => isGateway(state, name) && name !== state.failure?.gateway);
  const started = new Set([...(startedBySites.get(sites) ?? []), ...(serversOf(state).length > 0 ? gateways : [])]);
  startedBySites.set(sites, started);
  const working = [...started].filter((name) => name !== state.failure?.gateway);
  for (;;) {
    const wrong = await Promise.all([
      ...gateways.map((gateway) => wrongAddressesAt(sites, gateway, state)),
      ...working.map((gateway) => wrongPublicAnswersAt(sites, gateway)),
    ]);
    if (wrong.flat().length === 0 || performance.now() > endsAt) return wrong.flat();
    await sleep(PAUSE_MS);
  }
}

async function wrongAddressesAt(sites: Sites, gateway: Gateway, state: State): Promise<string[]> {
  const servers = serversOf(state);
  if (servers.length === 0) return [];
  const questions = servers.flatMap(({ name, network }) => [
    `${name}.arctic.internal`,
    familyOf(network.real) === 4 ? "A" : "AAAA",
  ]);
  const output = await sites.inside(gateway, ...DIG, ...questions).catch((error: Error) => error.message);
  const seen = output.trim().split("\n").sort().join(" ");
  const expected = servers.flatMap((server) => answerAt(siteOf(gateway), server));
  return seen === expected.sort().join(" ")
    ? []
    : [`the resolver of ${gateway} answers ${seen}, not ${expected.join(" ")}`];
}
