/**
 * People with a laptop at hq and a phone at north, and a lease from hq alone. Operators block them and delete their devices at any site, between the other steps
 * of a history. According to the model, a gateway or its replacement admits a device unless it knows of such a removal.
 */
import { createHash } from "node:crypto";
import { PUBLIC_CLIENT_ID, startIdentityProvider } from "@arctic/testkit/sign-in/identity-provider.ts";
import { LocalPeer } from "../../packages/agent/src/peer/local-peer.ts";
import { ENROLMENTS, enrolledNameOf, personIdOf } from "../../packages/core/src/internal.ts";
import type { Knowledge, Subject } from "./model.ts";

const LEASE_DAYS = 30;
const NAMES = ["anna", "ben", "carla"];
const LABEL_BY_SITE = { hq: "laptop", north: "phone" };

/** An enrolled device, and the subjects whose deletions stand for its removals in the model. */
interface Enrolled {
  readonly site: string;
  readonly key: string;
  readonly removals: readonly Removal[];
}

export interface Removal {
  readonly subject: Subject;
  readonly line: string;
}

export class People {
  readonly devices: readonly Enrolled[];

  constructor(devices: readonly Enrolled[]) {
    this.devices = devices;
  }

  /** The devices that no known removal has ended. */
  devicesLeft(known: Knowledge): Enrolled[] {
    const removed = new Set([...known].map(({ subject }) => subject));
    return this.devices.filter(({ removals }) => !removals.some(({ subject }) => removed.has(subject)));
  }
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
): Promise<People> {
  const provider = await startIdentityProvider({ redirectUris: ["https://vpn.example/callback"] });
  const { issuer } = provider;
  const terms = `--issuer ${issuer} --client-id ${PUBLIC_CLIENT_ID} --public-client --group staff --lasts ${LEASE_DAYS}d`;
  try {
    for (const site of Object.keys(LABEL_BY_SITE))
      await run(`sign-in setup ${terms} --peer ${site} --page-url https://${site}.example`);
  } finally {
    await provider.stop();
  }
  const devices = Object.entries(LABEL_BY_SITE).flatMap(([site, label], at) => {
    const gateway = peers.find((peer) => peer.ownBody()?.name === site) as LocalPeer;
    const enrolled_at = Math.floor(gateway.clock.now() / 1000);
    const keyOf = (name: string) => createHash("sha256").update(`${name} ${label}`).digest("base64url");
    const people = NAMES.map((name, person) => ({
      id: personIdOf(issuer, name),
      name,
      groups: ["staff"],
      until: site === "hq" ? enrolled_at + LEASE_DAYS * 86_400 : 0,
      devices: [{ label, public_key: keyOf(name), address: `10.99.0.${100 + 10 * person + at}`, enrolled_at }],
    }));
    const { rejection } = gateway.write(ENROLMENTS, "0", { issuer, people, files: [] });
    if (rejection !== undefined) throw new Error(rejection.message);
    return people.map(({ id, name }): Enrolled => {
      const block: Removal = { subject: `person ${name}`, line: `people block ${name}` };
      const deletion: Removal = {
        subject: `device ${name}-${label}`,
        line: `devices delete ${enrolledNameOf(id, label)}`,
      };
      return { site, key: keyOf(name), removals: [block, deletion] };
    });
  });
  return new People(devices);
}
