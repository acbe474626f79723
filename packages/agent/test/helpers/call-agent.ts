import { type Client, createClient } from "@arctic/client";

/** A call to a method of the API client. */
export interface AgentCall {
  readonly endpoint: string;
  readonly fingerprint: string;
  readonly auth: { readonly clientId: string; readonly clientSecret: string } | undefined;
  readonly method: string;
  readonly args: readonly unknown[];
}

export type AgentAnswer = { readonly value?: unknown } | { readonly error: string };

/**
 * This program runs inside a network namespace and calls the agent there on behalf of the parent process. The parent
 * sends one call at a time.
 */
process.on("message", async (call: AgentCall) => {
  const answer: AgentAnswer = await answerOf(call).catch((error: unknown) => ({ error: String(error) }));
  process.send?.(answer);
});

async function answerOf({ endpoint, fingerprint, auth, method, args }: AgentCall): Promise<AgentAnswer> {
  const client: Client = createClient({
    endpoints: [endpoint],
    trust: { type: "fingerprints", sha256: [fingerprint] },
    ...(auth === undefined ? {} : { auth: { type: "credentials" as const, ...auth } }),
  });
  try {
    const methods = client as unknown as Record<string, (...args: readonly unknown[]) => Promise<unknown>>;
    return { value: await methods[method]?.(...args) };
  } finally {
    client.close();
  }
}
