/**
 * A program on a gateway that runs an OpenID Connect provider, and enrols people's devices at the gateway's sign-in
 * page. It answers each JSON line on its input with one on its output.
 */
import { createInterface } from "node:readline";
import { createDeviceKeys } from "@arctic/client/internal";
import { deviceFile } from "@arctic/controlplane";
import { until } from "@arctic/testkit/agents/agents.ts";
import { PageVisitor } from "@arctic/testkit/agents/page-visitor.ts";
import { startIdentityProvider } from "@arctic/testkit/sign-in/identity-provider.ts";

// oidc-provider prints notices, and the output is reserved for replies.
console.info = console.error;

const [url = ""] = process.argv.slice(2);
const provider = await startIdentityProvider({ redirectUris: [`${url}/callback`] });
for await (const line of createInterface({ input: process.stdin })) {
  const [name, account, label] = JSON.parse(line);
  console.log(JSON.stringify(name === "enrol" ? await enrol(account, label) : provider.issuer));
}
await provider.stop();

/** Signs in as a member of the group `staff`, and returns the file of a new device. */
async function enrol(account: string, label: string): Promise<string | undefined> {
  provider.accounts.set(account, { groups: ["staff"] });
  const visitor = new PageVisitor({ url, origin: () => url });
  const callback = await until("the page is open", () => visitor.authorize(account).catch(() => undefined));
  const refusal = await visitor.finish(callback);
  if (refusal !== undefined) throw new Error(`the sign-in was refused: ${refusal}`);
  const { privateKey, public_key } = createDeviceKeys();
  return deviceFile(await visitor.addDevice(label, public_key), privateKey);
}
