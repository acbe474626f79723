/** Writes people into the state of a stopped gateway, as if each had signed in and enrolled one device. */
import { randomBytes } from "node:crypto";
import type { PageFile } from "@arctic/client/internal";
import type { CustomerId, JsonObject, PeerId } from "@arctic/core";
import { COMMON_LEASE_ID, ENROLMENTS, personIdOf } from "@arctic/core/internal";
import { recordOf } from "@arctic/testkit/agents/records.ts";
import { stolenPeerKey } from "@arctic/testkit/agents/tokens.ts";
import { silentLog } from "@arctic/testkit/doubles/silent-log.ts";
import { CLIENT, type IdentityProvider } from "@arctic/testkit/sign-in/identity-provider.ts";
import { type Entry, layOut, rosterFrom } from "../../packages/agent/src/sign-in/people/roster.ts";
import { SecretStore } from "../../packages/agent/src/sign-in/people/secret-store.ts";
import { databasePath, signInPath } from "../../packages/agent/src/storage/state/agent-files.ts";
import { openSqliteStore } from "../../packages/agent/src/storage/store/sqlite-store.ts";

export const LEASE_SECONDS = 12 * 3_600;

interface Gateway {
  readonly stateDir: string;
  readonly peerId: PeerId;
  readonly customerId: CustomerId;
}

/**
 * Replaces the gateway's people. Returns the size of the common lease's record, in bytes.
 * @param sample a file that the gateway has issued
 */
export function seedPeople(
  { stateDir, peerId, customerId }: Gateway,
  issuer: string,
  count: number,
  sample: PageFile,
): number {
  const { reaches: _, ...file } = JSON.parse(JSON.stringify(sample.tunnel)) as JsonObject;
  const now = Date.now();
  const entries = subjectsOf(count).map((subject, index): Entry => {
    const id = personIdOf(issuer, subject);
    const device = {
      label: "work-laptop",
      public_key: randomBytes(32).toString("base64url"),
      address: `10.213.${1 + (index >> 7)}.${1 + (index & 127)}`,
      enrolled_at: Math.floor(now / 1000),
      file,
    };
    return { id, name: `${subject}@example.com`, groups: ["staff"], until: undefined, devices: [device] };
  });

  const bodies = layOut(rosterFrom([], issuer), new Map(entries.map((entry) => [entry.id, entry])), { issuer });
  if (bodies === undefined) throw new Error(`${count} people do not fit into one gateway's records`);
  const identity = stolenPeerKey(stateDir, peerId);
  const signed = (id: string, body: JsonObject) => recordOf(identity, ENROLMENTS, id, body, now * 1024, customerId);
  const lease = signed(COMMON_LEASE_ID, { until: Math.floor(now / 1000) });
  const store = openSqliteStore(databasePath(stateDir));
  store.commit({ records: [lease, ...bodies.map(([id, body]) => signed(id, body))] });
  store.close();
  return JSON.stringify(lease).length;
}

/** Gives each person a refresh token that the provider has just refused, as some do in an outage. */
export async function seedTokens(stateDir: string, provider: IdentityProvider, count: number): Promise<void> {
  const { issuer } = provider;
  const secrets = new SecretStore(signInPath(stateDir), silentLog);
  secrets.use({ issuer, client_id: CLIENT.client_id });
  const renewedAt = Date.now();
  for (const subject of subjectsOf(count)) {
    const refreshToken = await provider.addSignedIn(subject, ["staff"]);
    secrets.put(personIdOf(issuer, subject), { refreshToken, renewedAt, endsAt: renewedAt });
  }
  secrets.close();
}

function subjectsOf(count: number): string[] {
  return Array.from({ length: count }, (_, index) => `first.lastname-${index}`);
}
