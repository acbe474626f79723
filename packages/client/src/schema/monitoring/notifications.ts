import * as z from "zod";
import { peerId } from "../common/fields.ts";
import { base, type Operation } from "../common/operation.ts";

/** The outcome of a test message. It contains no part of the webhook's URL. */
const webhookTestSchema = z.object({
  peer_id: peerId,
  name: z.string(),
  is_delivered: z.boolean(),
  /** Present unless the message was delivered. */
  reason: z.string().optional(),
  /** The receiver's HTTP status and the start of its body. Absent if it did not answer. */
  answer: z.object({ status: z.int(), text: z.string() }).optional(),
});

export const notificationOperations = {
  testWebhook: {
    ...base,
    isAboutItself: true,
    method: "POST",
    path: "/v1/notifications/test",
    access: "peers.write",
    effect: "write",
    license: "exempt",
    summary: "Posts a test message to the answering peer's webhook, and returns the receiver's answer",
    reply: webhookTestSchema,
  },
} as const satisfies Record<string, Operation>;
