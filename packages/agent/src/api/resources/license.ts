import type { LicenseReply } from "@arctic/client/schema";
import { Refusal } from "@arctic/controlplane/agent";
import { complaintOfLicense, isJsonObject, isSuccessor, type License, licenseHash, msFromRfc3339 } from "@arctic/core";
import { REQUIRED_BY_LAST_RELEASE } from "@arctic/core/internal";
import { throwIfRejected } from "../http/refusals.ts";
import { checkRenewal } from "../recovery/check-recovery.ts";
import { type Call, type Handlers, reply } from "./context.ts";

export const licenseHandlers: Pick<Handlers, "getLicense" | "putLicense"> = {
  getLicense: (call) => reply(licenseReply(call)),
  putLicense: (call) => {
    const document = documentIn(call.body);
    const { node } = call.peer();
    const { crypto } = call.context;
    const notes = { license_id: document.license_id, license_hash: licenseHash(crypto, document) };
    // Reinstalling the current license is harmless, but core would refuse it: a license cannot succeed itself.
    if (licenseHash(crypto, node.cluster.license) === notes.license_hash) return reply(licenseReply(call), notes);
    // Core refuses a license that is not a successor.
    if (isSuccessor(node.cluster.license, document)) checkRenewal(call, document);
    throwIfRejected(call.peer().feed({ type: "license", document }));
    return reply(licenseReply(call), notes);
  },
};

/**
 * Returns the license document in a request: the whole body, or its field `license`. Throws a Refusal that names the
 * invalid field.
 */
function documentIn(body: Call<"putLicense">["body"]): License {
  const isWrapped = Object.keys(body).length === 1 && isJsonObject(body.license);
  const document = isWrapped ? body.license : body;
  const complaint = complaintOfLicense(document);
  if (complaint === undefined) return document as License;
  throw new Refusal("INVALID_REQUEST", `${isWrapped ? "body.license" : "body"}: ${complaint}`);
}

const DAY_MS = 24 * 3_600_000;

function licenseReply({ peer, context }: Pick<Call<"getLicense">, "peer" | "context">): LicenseReply {
  const { license } = peer().node.cluster;
  const expiresAt = msFromRfc3339(license.expires_at) ?? 0;
  return {
    license,
    state: peer().licenseState,
    days_left: Math.floor((expiresAt - context.clock.now()) / DAY_MS),
    hash: licenseHash(context.crypto, license),
    ...REQUIRED_BY_LAST_RELEASE.licenseReply,
  };
}
