import type { ClientId, PeerId, Scope } from "@arctic/core";
import * as z from "zod";
import { instant, yesOrNo } from "./fields.ts";

export const createDashboardLinkSchema = z.strictObject({
  /** The caller's own. The agent keeps it in memory and signs the browser's requests with it. */
  client_secret: z.string().max(256),
  /** The browser may look at everything that the client may, and change nothing. */
  read_only: yesOrNo.optional(),
});

export const dashboardLinkSchema = z.object({
  /** Opens the dashboard at this agent, signed in. Works once. */
  path: z.string(),
  expires_at: instant,
});

/** The code of a link. */
export const signInSchema = z.strictObject({ code: z.string().max(256) });

/** The permissions of a signed-in browser. */
export interface DashboardSessionReply {
  readonly peer_id: PeerId;
  readonly client_id: ClientId;
  readonly scopes: readonly Scope[];
  readonly expires_at: string;
}
