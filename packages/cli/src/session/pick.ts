import { ApiError, type Client, type Credential, type Peer, type Route, type Service } from "@arctic/client";
import { isEnded } from "@arctic/controlplane";
import { EXIT, Failure } from "../host/failure.ts";
import { say } from "../view/output.ts";

export { isEnded };

/**
 * Returns the peer with this id or name. Names match only current members. Ids also match peers that left or were
 * revoked.
 */
export function pickPeer(peers: readonly Peer[], text: string): Peer {
  const live = peers.filter((peer) => !isEnded(peer));
  const named = withName(live, text);
  const found = [peers.find((peer) => peer.id === text) ?? [], named].flat();
  return onlyOne("peer", text, found, live);
}

/** The service with that id or name. */
export function pickService(services: readonly Service[], text: string): Service {
  const byId = services.filter((service) => service.id === text);
  const found = byId.length > 0 ? byId : withName(services, text);
  return onlyOne("service", text, found, services);
}

/** Returns the items with exactly this name. If there are none, ignores differences in letter case and whitespace. */
export function withName<T extends { readonly name: string }>(items: readonly T[], name: string): T[] {
  const folded = (text: string) => text.normalize("NFC").replace(/\s+/g, " ").trim().toLowerCase();
  const exact = items.filter((item) => item.name === name);
  return exact.length > 0 ? exact : items.filter((item) => folded(item.name) === folded(name));
}

/** Warns if another item in `all` has the same name. */
export function warnOfNamesakes(what: "peer" | "service", item: Named, all: readonly Named[]): void {
  const others = all.filter(({ id, name }) => name === item.name && id !== item.id).map(({ id }) => id);
  if (others.length === 0) return;
  const rename = `arctic ${what}s update ${item.id} --name NAME`;
  say(
    `Warning: ${others.join(", ")} is also named "${item.name}", so commands need the id. To rename the new one: ${rename}`,
  );
}

interface Named {
  readonly id: string;
  readonly name: string;
}

/** Warns if a credential already has this name. A caller that may not list credentials gets no warning. */
export async function warnOfClientNamed(client: Client, name: string): Promise<void> {
  const all = await client.allCredentials().catch((error: unknown) => {
    if (error instanceof ApiError) return [];
    throw error;
  });
  const others = all.filter((one) => one.name === name).map(({ client_id }) => client_id);
  if (others.length > 0) say(`Warning: ${others.join(", ")} is also named "${name}", so commands need the id.`);
}

/** The credential with that id or name. */
export function pickCredential(credentials: readonly Credential[], text: string): Credential {
  const found = credentials.find((credential) => credential.client_id === text);
  if (found !== undefined) return found;
  const all = credentials.map((credential) => ({ credential, id: credential.client_id, name: credential.name ?? "" }));
  const named = text.trim() === "" ? [] : withName(all, text);
  if (named.length > 0) return onlyOne("client", text, named, all).credential;
  const ids = credentials.map((credential) => credential.client_id);
  throw new Failure(EXIT.general, "NOT_FOUND", `there is no credential "${text}".`, {
    next: `Credentials: ${ids.join(", ")}`,
    details: { candidates: ids },
  });
}

/** The route of the service with that number. */
export function pickRoute(service: Service, routeId: number): Route {
  const route = service.routes.find((candidate) => candidate.route_id === routeId);
  if (route !== undefined) return route;
  const numbers = service.routes.map((candidate) => candidate.route_id);
  throw new Failure(EXIT.general, "NOT_FOUND", `${service.name} has no route ${routeId}.`, {
    next: numbers.length === 0 ? "It has no routes." : `Routes: ${numbers.join(", ")}`,
    details: { candidates: numbers },
  });
}

function onlyOne<T extends { readonly id: string; readonly name: string }>(
  what: string,
  text: string,
  found: readonly T[],
  all: readonly T[],
): T {
  const [first] = found;
  if (first !== undefined && found.length === 1) return first;
  if (first !== undefined) {
    throw new Failure(EXIT.general, "AMBIGUOUS", `${found.length} ${what}s are named "${text}". Use the id.`, {
      next: `Ids: ${found.map((item) => item.id).join(", ")}`,
      details: { candidates: found.map(({ id, name }) => ({ id, name })) },
    });
  }
  const candidates = closest(text, all).map(({ id, name }) => ({ id, name }));
  const existing = candidates.map(({ id, name }) => `${name} (${id})`).join(", ");
  throw new Failure(EXIT.general, "NOT_FOUND", `there is no ${what} "${text}".`, {
    next: candidates.length === 0 ? `The cluster has no ${what}s.` : `Existing ${what}s: ${existing}`,
    details: { candidates },
  });
}

/** Returns up to five items, ordered by the length of their common prefix with `text`, longest first. */
function closest<T extends { readonly id: string; readonly name: string }>(text: string, all: readonly T[]): T[] {
  const shared = (item: T) => Math.max(sharedPrefix(text, item.name), sharedPrefix(text, item.id));
  return [...all].sort((a, b) => shared(b) - shared(a) || (a.name < b.name ? -1 : 1)).slice(0, 5);
}

function sharedPrefix(a: string, b: string): number {
  let length = 0;
  while (length < a.length && a.charAt(length).toLowerCase() === b.charAt(length).toLowerCase()) length += 1;
  return length;
}

/** A member that the answering peer cannot dial is not down while another member reaches it. */
export function isPeerDown({ is_down }: Peer): boolean {
  return is_down === true;
}
