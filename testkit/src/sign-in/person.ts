/** A program on the gateway's host that runs the provider, and plays one person at the page. It answers each JSON line on its input. */
import { createInterface } from "node:readline";
import { createDeviceKeys, deviceFile } from "../../../packages/agent/src/api/client/portable/device-file.ts";
import { until } from "../agents/agents.ts";
import { PageVisitor } from "../agents/page-visitor.ts";
import { startIdentityProvider } from "./identity-provider.ts";

// oidc-provider prints notices, and the output is reserved for replies.
console.info = console.error;

const url = process.argv[2] ?? "";
const provider = await startIdentityProvider({ redirectUris: [`${url}/callback`] });
const visitor = new PageVisitor({ url, origin: () => url });

const calls = {
  issuer: async () => provider.issuer,
  /** Returns the time at which the provider sent the person back to the page. */
  signIn: async () => {
    provider.accounts.set("alice", { groups: ["staff"] });
    const callback = await until("the page is open", () => visitor.authorize("alice").catch(() => undefined));
    const returnedAt = Date.now();
    const refusal = await visitor.finish(callback);
    if (refusal !== undefined) throw new Error(`the sign-in was refused: ${refusal}`);
    return returnedAt;
  },
  enrol: async () => {
    const { privateKey, public_key } = createDeviceKeys();
    return deviceFile(await visitor.addDevice("laptop", public_key), privateKey);
  },
  disable: () => {
    provider.accounts.delete("alice");
    return until("the lease has ended", async () => !(await visitor.me()).lease.is_active);
  },
};

for await (const line of createInterface({ input: process.stdin })) {
  const [name] = JSON.parse(line) as [keyof typeof calls];
  console.log(JSON.stringify(await calls[name]()));
}
await provider.stop();
