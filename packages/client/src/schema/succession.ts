/** The operations for the only host that the other members can dial: its new address, and its successor. */
import * as z from "zod";
import { address, clusterId, licenseRoot, peerId, publicKey, tlsFingerprint } from "./common/fields.ts";
import type { Operation } from "./common/operation.ts";
import { base } from "./common/operation.ts";

const document = z.record(z.string(), z.unknown());
const signature = z.string().max(100);
const records = z.array(document).max(1024);
const licenses = z.array(document).max(16);

export const successionClaimSchema = z.strictObject({
  peer_id: peerId,
  public_key: publicKey,
  tls_fingerprint: tlsFingerprint,
  /** The operator's key that has signed. Absent for the license's root key. */
  key_id: z.string().max(40).optional(),
  signature,
});
export type SuccessionClaim = z.infer<typeof successionClaimSchema>;

const handOverSchema = z.looseObject({
  members: z.int(),
  from: peerId,
  to: peerId,
  /** The peer that the member expected at `address`. */
  missing: peerId,
  address,
  cluster_id: clusterId,
  license: document,
  kept_licenses: licenses.optional(),
  license_root: licenseRoot,
  records,
  signature,
});
export type HandOver = z.infer<typeof handOverSchema>;

/** What shows that the successor is a member. */
const admissionSchema = z.object({ license: document, kept_licenses: licenses.optional(), records });
export type SuccessorAdmission = z.infer<typeof admissionSchema>;

const shared = { ...base, path: "/v1/succession", before: "always", license: "exempt" } as const;

export const successionOperations = {
  dialMember: {
    ...base,
    method: "POST",
    path: "/v1/cluster/dial",
    access: "peers.write",
    effect: "write",
    license: "exempt",
    isAboutItself: true,
    summary: "Dials a member at a new address, and remembers that address. It admits no peer",
    body: z.strictObject({ address }),
    reply: z.object({ peer_id: peerId, name: z.string() }),
  },
  claimSuccession: {
    ...shared,
    method: "PUT",
    access: "admin",
    summary: "Shows a claim to the members that dial this new host, and lists their answers; needs the recovery token",
    body: z.strictObject({
      claim: successionClaimSchema,
      /** Answers from another cluster, or under another license root, are refused. */
      cluster_id: clusterId.optional(),
      root_key: publicKey.optional(),
    }),
    reply: z.object({ hand_overs: z.array(handOverSchema) }),
  },
  getSuccession: {
    ...shared,
    method: "GET",
    access: "public",
    summary: "The signed claim of a host that replaces a member",
    reply: z.object({ claim: successionClaimSchema.optional() }),
  },
  handOver: {
    ...shared,
    method: "POST",
    access: "own_rule",
    summary: "Takes a member's signed answer to the claim. Once this host has joined, returns its admission",
    body: handOverSchema,
    reply: z.object({ joined: admissionSchema.optional() }),
  },
  askSuccessor: {
    ...shared,
    method: "POST",
    path: "/v1/succession/question",
    access: "own_rule",
    summary: "Returns this host's admission to a member that does not know the key of the claim",
    body: z.strictObject({ signature, from: peerId, tls_fingerprint: tlsFingerprint }),
    reply: z.object({ joined: admissionSchema }),
  },
} as const satisfies Record<string, Operation>;
