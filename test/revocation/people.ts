/**
 * People with a laptop at hq and a phone at north, and a lease from hq alone. The model lists all changes on the gateways'
 * pages, and says which devices a gateway admits, given the facts that it knows.
 */
import { createHash } from "node:crypto";
import { PUBLIC_CLIENT_ID, startIdentityProvider } from "@arctic/testkit/sign-in/identity-provider.ts";
import { LocalPeer } from "../../packages/agent/src/peer/local-peer.ts";
import { ENROLMENTS, personIdOf } from "../../packages/core/src/internal.ts";
import type { Knowledge, Subject } from "./model.ts";
import { issueTokens } from "./tokens.ts";

const LEASE_DAYS = 30;
/** Apart from the signed devices' fixed addresses, because a gateway draws an enrolled device's address at random. */
const RANGE = "10.99.0.64/26";
const NAMES = ["anna", "ben", "carla"];
const LABEL_BY_SITE = { hq: "laptop", north: "phone" };

/** A change on a page: a device gets a key, or is deleted. The last change of a label counts. */
export interface Enrolled {
  readonly site: string;
  readonly person: { readonly id: string; readonly name: string };
  readonly label: string;
  readonly key: string | undefined;
  /** The fact that stands for this change. Absent if every site knows the change from the start. */
  readonly fact?: Subject;
  /** Whether the gateway knew that the sign-in was set up afresh. */
  readonly isAfterReset?: boolean;
}

export const RESET: Subject = "delegation reset";

export class People {
  readonly #initial: readonly Enrolled[];
  #changes: Enrolled[] = [];
  /** The devices of a dead host that its heir has not copied, with the facts of those replacements. */
  readonly #lost = new Map<Enrolled, readonly Subject[]>();
  /** Whether the sign-in was set up afresh in this history. Two concurrent set-ups would both be void. */
  wasReset = false;

  constructor(initial: readonly Enrolled[]) {
    this.#initial = initial;
  }

  beginHistory(): void {
    this.#changes = [...this.#initial];
    this.#lost.clear();
    this.wasReset = false;
  }

  note(change: Enrolled): void {
    this.#changes.push(change);
  }

  /** The number of labels that a person has ever used. */
  labelCountOf(id: string): number {
    return new Set(this.#changes.filter(({ person }) => person.id === id).map(({ label }) => label)).size;
  }

  /**
   * A site's host is gone. Its heir gets the devices that the running sites know. If these sites have missed a replacement,
   * they still have the devices that it lost.
   */
  loseUnknown(site: string, known: Knowledge, replacement: Subject): void {
    const kept = this.#knownChanges(known);
    const facts = factsIn(known);
    for (const change of this.#changes.filter((one) => one.site === site)) {
      const earlier = this.#lost.get(change) ?? [];
      if (!kept.includes(change)) this.#lost.set(change, [...earlier, replacement]);
      else if (!earlier.some((fact) => facts.has(fact))) this.#lost.delete(change);
    }
  }

  /** The devices that no known removal has ended. They may be suspended. */
  devicesLeft(known: Knowledge): Enrolled[] {
    const facts = factsIn(known);
    const latest = new Map(this.#knownChanges(known).map((one) => [`${one.person.id} ${one.label}`, one]));
    return [...latest.values()]
      .filter((one) => one.key !== undefined && !this.#lost.has(one) && (one.isAfterReset || !facts.has(RESET)))
      .filter(({ person, key }) => !facts.has(`person ${person.name}`) && !facts.has(`key ${key}`));
  }

  /** The facts that a compose file adds, if it was exported with the knowledge `exported`. It names a device by its label. */
  lockOutsOfFile(exported: Knowledge, known: Knowledge): Subject[] {
    const blocks = [...factsIn(exported)].filter((fact) => fact.startsWith("person "));
    const named = this.devicesLeft(exported).filter((one) => this.isSuspended(one, exported));
    const suspended = this.devicesLeft(known).filter(({ person, label }) =>
      named.some((one) => one.person.id === person.id && one.label === label),
    );
    return [...blocks, ...suspended.map(({ key }): Subject => `suspension ${key}`)];
  }

  /** A suspension of any of a device's keys counts, until an operator deletes that key. */
  isSuspended({ person, label }: Enrolled, known: Knowledge): boolean {
    const facts = factsIn(known);
    return this.#changes.some(
      (one) =>
        one.person.id === person.id &&
        one.label === label &&
        facts.has(`suspension ${one.key}`) &&
        !facts.has(`key ${one.key}`),
    );
  }

  #knownChanges(known: Knowledge): Enrolled[] {
    const facts = factsIn(known);
    return this.#changes.filter(({ fact }) => fact === undefined || facts.has(fact));
  }
}

export function factsIn(known: Knowledge): Set<Subject> {
  return new Set([...known].map(({ subject }) => subject));
}

/** Runs `start`, and returns the peer that it has started. */
export async function peerStartedBy(start: () => Promise<unknown>): Promise<LocalPeer> {
  const original = LocalPeer.prototype.start;
  const started = Promise.withResolvers<LocalPeer>();
  LocalPeer.prototype.start = function (this: LocalPeer) {
    started.resolve(this);
    original.call(this);
  };
  await start().finally(() => {
    LocalPeer.prototype.start = original;
  });
  return started.promise;
}

/** Signs the delegation, and writes the gateways' records directly: a provider would refuse sign-ins on virtual time. */
export async function enrolPeople(
  peers: readonly LocalPeer[],
  run: (line: string) => Promise<unknown>,
): Promise<{ people: People; issueTokensAt(stateDir: string): void }> {
  const provider = await startIdentityProvider({ redirectUris: ["https://vpn.example/callback"] });
  const { issuer } = provider;
  const terms = `--issuer ${issuer} --client-id ${PUBLIC_CLIENT_ID} --public-client --group staff=* --lasts ${LEASE_DAYS}d --range ${RANGE}`;
  try {
    for (const site of Object.keys(LABEL_BY_SITE))
      await run(`sign-in setup ${terms} --peer ${site} --page-url https://${site}.example`);
  } finally {
    await provider.stop();
  }
  const devices = Object.entries(LABEL_BY_SITE).flatMap(([site, label], at) => {
    const gateway = peers.find((peer) => peer.ownBody()?.name === site) as LocalPeer;
    const delegation = gateway.policy.delegationStamp;
    const enrolled_at = Math.floor(gateway.clock.now() / 1000);
    const keyOf = (name: string) => createHash("sha256").update(`${name} ${label}`).digest("base64url");
    const people = NAMES.map((name, person) => ({
      id: personIdOf(issuer, name),
      name,
      groups: ["staff"],
      until: site === "hq" ? enrolled_at + LEASE_DAYS * 86_400 : 0,
      devices: [{ label, public_key: keyOf(name), address: `10.99.0.${100 + 10 * person + at}`, enrolled_at }],
    }));
    const { rejection } = gateway.write(ENROLMENTS, "0", {
      issuer,
      people,
      files: [],
      ...(delegation && { delegation }),
    });
    if (rejection !== undefined) throw new Error(rejection.message);
    return people.map(({ id, name }): Enrolled => ({ site, person: { id, name }, label, key: keyOf(name) }));
  });
  const client = { issuer, client_id: PUBLIC_CLIENT_ID };
  const ids = NAMES.map((name) => personIdOf(issuer, name));
  const endsAt = Date.now() + LEASE_DAYS * 86_400_000;
  return { people: new People(devices), issueTokensAt: (stateDir) => issueTokens(stateDir, client, ids, endsAt) };
}
