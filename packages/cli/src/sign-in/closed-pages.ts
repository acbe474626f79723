/** Tells an operator which sign-in pages are closed, before people are sent there. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Client, Peer } from "@arctic/client";
import { warn } from "../devices/warnings.ts";
import { askMembers } from "../diagnosis/ask-members.ts";

const POLL_MS = 250;
/** A restored gateway opens its page about three seconds after a member has answered. */
const WAIT_LIMIT_MS = 6_000;

/** Waits a few seconds for the gateways that report a closed page, and warns of the pages that stay closed. */
export async function awaitPages(client: Client, gateways: readonly Peer[]): Promise<void> {
  const endsAt = performance.now() + WAIT_LIMIT_MS;
  let problems = await problemsOfClosedPages(client, gateways);
  while (problems.length > 0 && performance.now() < endsAt) {
    await sleep(POLL_MS);
    problems = await problemsOfClosedPages(client, gateways);
  }
  warn(problems);
}

async function problemsOfClosedPages(client: Client, gateways: readonly Peer[]): Promise<string[]> {
  const replies = await askMembers(client, gateways, (member) => member.getSignInGateway());
  return replies.flatMap((reply) =>
    reply.type === "answer" && reply.value.port === undefined
      ? reply.value.problems.map((problem) => `${reply.peer.name}: ${problem}`)
      : [],
  );
}
