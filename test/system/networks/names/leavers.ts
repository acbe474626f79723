/** Checks that the enrolled phone resolves the cluster's names only while its owner has access. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Owner } from "../devices/owner.ts";
import { familyOf, type Setup, WEB } from "../model/layout.ts";
import { serversOf } from "../model/names.ts";
import { networkNamed, type State } from "../model/state.ts";
import type { Sites } from "../sites.ts";

const DIG = ["dig", "+short", "+tries=1", "+time=1", "@198.19.0.53"];
const PAUSE_MS = 500;

/** Asks until the answers are right or `endsAt` has passed. */
export async function wrongAnswersToPhone(
  sites: Sites,
  { setup, state }: { readonly setup: Setup; readonly state: State },
  owner: Owner | undefined,
  endsAt: number,
): Promise<string[]> {
  const server = serversOf(state).find(({ network }) => familyOf(network.real) === 4);
  const gateway = setup.hosts.find(({ name }) => name === setup.deviceGateways?.phone);
  if (owner === undefined || server === undefined || gateway?.name === state.failure?.gateway) return [];
  const hasAccess = networkNamed(state, "phone") !== undefined;
  // Other configurations may keep every client from the resolver.
  const reachesResolver = gateway?.configuration === "blank";
  const resolves = (name: string): Promise<string> =>
    sites.inside("phone", ...DIG, name).then(
      (output) => output.match(/^[\d.]+$/gm)?.join() ?? "",
      () => "",
    );
  for (;;) {
    const [internal, outside] = await Promise.all([`${server.name}.arctic.internal`, "a.example.org"].map(resolves));
    const needsPublic = reachesResolver && (hasAccess || owner.hasLapsed());
    const wrong = [
      !hasAccess && internal !== "" && `the phone has lost its access, but resolves ${server.name} to ${internal}`,
      hasAccess && reachesResolver && internal === "" && `the phone does not resolve ${server.name}`,
      needsPublic && outside !== WEB[4] && "the phone resolves no public name, so its owner cannot sign in",
    ].filter((text) => text !== false);
    if (wrong.length === 0 || performance.now() > endsAt) return wrong;
    await sleep(PAUSE_MS);
  }
}
