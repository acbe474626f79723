import type { Notice } from "@arctic/core";

/** What a running peer tells its subscribers. */
export type PeerNotice = Notice | { readonly type: "services_observed" } | { readonly type: "stopped" };
