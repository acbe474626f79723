import * as LIMITS from "../base/limits.ts";
import type { KindDefinition, KindTable } from "../registry/kind.ts";
import { admissionKind } from "./admission.ts";
import { connectivityKind } from "./connectivity.ts";
import { credentialKind } from "./credential.ts";
import { peerKind } from "./peer.ts";
import { policyKind } from "./policy.ts";
import { revocationKind } from "./revocation.ts";
import { rotationKind } from "./rotation.ts";
import { serviceKind } from "./service.ts";

/** Arctic's kinds and the embedder's, by name. Throws if an embedder's name is taken or does not begin with `app.`. */
export function kindTable(embedded: readonly KindDefinition[] = []): KindTable {
  return new Map([...kindTableWith(serviceKind, embedded), [policyKind.name, policyKind]]);
}

/** Like `kindTable`, with this definition of services, and without policy records. */
export function kindTableWith(service: KindDefinition, embedded: readonly KindDefinition[] = []): KindTable {
  for (const kind of embedded) {
    // Peers that do not know the kind treat it by these rules.
    if (
      kind.retention === "ephemeral" ||
      (kind.retention === "durable") !== kind.name.endsWith("!") ||
      kind.group !== "others"
    ) {
      throw new TypeError(
        `${kind.name}: a durable kind's name ends in !, and an embedder's kind is in the group others`,
      );
    }
    if ((kind.recordBytes ?? 0) > LIMITS.largestRecordBytes)
      throw new TypeError(`${kind.name}: a record has at most ${LIMITS.largestRecordBytes} bytes`);
    if (!/^app\.[a-z0-9._-]{1,58}!?$/.test(kind.name))
      throw new TypeError(`the kind ${kind.name} does not begin with app.`);
  }
  const names = new Set(embedded.map((kind) => kind.name));
  if (names.size !== embedded.length) throw new TypeError("two kinds have the same name");
  const own = [peerKind, service, admissionKind, revocationKind, credentialKind, rotationKind, connectivityKind];
  return new Map([...own, ...embedded].map((kind) => [kind.name, kind]));
}
