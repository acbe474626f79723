/**
 * A program that runs the company's OpenID Connect provider on a machine of the manual. Each JSON line on its input is
 * a call, which it answers with a line on its output.
 */
import { createInterface } from "node:readline";
import { startIdentityProvider } from "@arctic/testkit/sign-in/identity-provider.ts";

// oidc-provider prints notices, and the output is reserved for replies.
console.info = console.error;

const provider = await startIdentityProvider(JSON.parse(process.argv[2] ?? ""));
for await (const line of createInterface({ input: process.stdin })) {
  const [name, parameter] = JSON.parse(line);
  if (name === "account") provider.accounts.set(parameter.subject, parameter);
  if (name === "behaviour") Object.assign(provider.behaviour, parameter);
  console.log(JSON.stringify({ renewals: provider.renewals }));
}
await provider.stop();
