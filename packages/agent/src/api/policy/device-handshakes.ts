/**
 * Asks a gateway about its devices' handshakes, over the link between two members. The query needs no operator's token,
 * so any peer can report on any device. The answer holds only times, not endpoints or traffic.
 */

import { isDown } from "@arctic/controlplane/agent";
import { type PeerId, rfc3339FromMs } from "@arctic/core";
import * as z from "zod";
import { parsedCall } from "../../base/transport/call-text.ts";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { callMember } from "../relaying/forwarding.ts";
import type { ApiContext } from "../resources/context.ts";
import { askDataplane } from "../resources/report.ts";

const instant = z.iso.datetime();

const questionSchema = z.object({ question: z.literal("handshakes"), keys: z.array(z.string().max(43)).max(1_000) });

const answerSchema = z.discriminatedUnion("type", [
  z.object({
    type: z.literal("seen"),
    /** Each requested key that has had a handshake since this time is listed. */
    complete_since: instant,
    /** `is_live`: the handshake's session is still valid. */
    handshakes: z.array(z.object({ key: z.string(), at: instant, is_live: z.boolean() })),
  }),
  z.object({ type: z.literal("unknown"), cause: z.enum(["gateway_down", "no_answer", "no_dataplane"]) }),
]);

/** The handshakes that a gateway has seen for some keys, or why they are unknown. */
export type HandshakeAnswer = z.infer<typeof answerSchema>;

/** WireGuard's Reject-After-Time. A connected device renews its session every two minutes. */
const SESSION_MS = 180_000;
const ANSWER_LIMIT_MS = 5_000;

/** Resolves within a few seconds, and never rejects. */
export async function askHandshakes(
  context: ApiContext,
  peer: LocalPeer,
  gateway: PeerId,
  keys: readonly string[],
): Promise<HandshakeAnswer> {
  let cancel = (): void => {};
  const timeout = new Promise<HandshakeAnswer>((resolve) => {
    cancel = context.clock.after(ANSWER_LIMIT_MS, () => resolve({ type: "unknown", cause: "no_answer" }));
  });
  const answer = gateway === peer.identity.peerId ? ownHandshakes(context, keys) : askMember(peer, gateway, keys);
  return Promise.race([answer, timeout]).finally(cancel);
}

/** Answers another agent's handshake query. Returns `undefined` if the text is not such a query. */
export async function answerHandshakes(context: ApiContext, from: PeerId, text: string): Promise<string | undefined> {
  const question = parsedCall(questionSchema, text);
  if (question === undefined || context.peer()?.isFollower(from) !== false) return undefined;
  return JSON.stringify(await ownHandshakes(context, question.keys));
}

async function askMember(peer: LocalPeer, gateway: PeerId, keys: readonly string[]): Promise<HandshakeAnswer> {
  const view = peer.node.peers.get(gateway);
  if (view === undefined || !peer.node.peers.isMember(gateway) || isDown(view))
    return { type: "unknown", cause: "gateway_down" };
  const outcome = await callMember(peer, gateway, JSON.stringify({ question: "handshakes", keys }));
  if (outcome.type === "failed") return { type: "unknown", cause: "no_answer" };
  return parsedCall(answerSchema, outcome.body) ?? { type: "unknown", cause: "no_answer" };
}

async function ownHandshakes(context: ApiContext, keys: readonly string[]): Promise<HandshakeAnswer> {
  const report = await askDataplane({ context }, (dataplane) => dataplane.devices({})).catch(() => undefined);
  if (report === undefined) return { type: "unknown", cause: "no_dataplane" };
  const now = context.clock.now();
  const presentByKey = new Map(report.peers.map(({ public_key, handshake_at }) => [public_key, handshake_at]));
  const rememberedByKey = new Map(Object.entries(report.history?.handshakes ?? {}));
  const handshakes = keys.flatMap((key) => {
    const present = presentByKey.get(key);
    const at = present ?? rememberedByKey.get(key);
    return at === undefined ? [] : { key, at, is_live: present !== undefined && now - Date.parse(at) < SESSION_MS };
  });
  return { type: "seen", complete_since: report.history?.complete_since ?? rfc3339FromMs(now), handshakes };
}
