/** Reads the optional fields of a peer's record. */

import type { PeerBody } from "@arctic/core";

/** Whether the peer serves its dashboard. Its record says so in a field that core does not know. */
export function servesDashboard(body: (PeerBody & { readonly dashboard?: unknown }) | undefined): boolean {
  return body?.dashboard !== false;
}
