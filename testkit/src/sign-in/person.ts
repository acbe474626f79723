/** A program on the gateway's host that runs the provider, and plays one person at the page. It answers each JSON line on its input. */

import { createInterface } from "node:readline";
import { createDeviceKeys } from "@arctic/client/internal";
import { deviceFile } from "@arctic/controlplane";
import { enrolledNameOf, personIdOf } from "@arctic/core/internal";
import { until } from "../agents/agents.ts";
import { PageVisitor } from "../agents/page-visitor.ts";
import { startIdentityProvider } from "./identity-provider.ts";

// oidc-provider prints notices, and the output is reserved for replies.
console.info = console.error;

const url = process.argv[2] ?? "";
const provider = await startIdentityProvider({ redirectUris: [`${url}/callback`] });
const visitor = new PageVisitor({ url, origin: () => url });

const calls: Record<string, (...args: string[]) => Promise<unknown>> = {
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
  deviceName: async (label = "laptop") => enrolledNameOf(personIdOf(provider.issuer, "alice"), label),
  /** With `address`, deletes the device and enrols it again until the gateway picks that address. */
  enrol: (label = "laptop", address = "") =>
    until(`the device gets the address ${address}`, async () => {
      const { privateKey, public_key } = createDeviceKeys();
      const file = deviceFile(await visitor.addDevice(label, public_key), privateKey);
      if (file?.includes(`Address = ${address}`)) return file;
      await visitor.call("DELETE", `devices/${label}`);
      return undefined;
    }),
  renewal: () => {
    const { renewals } = provider;
    return until("the gateway renews the lease", () => provider.renewals > renewals);
  },
  disable: () => {
    provider.accounts.delete("alice");
    return until("the lease has ended", async () => !(await visitor.me()).lease.is_active);
  },
};

for await (const line of createInterface({ input: process.stdin })) {
  const [name, ...args] = JSON.parse(line) as [string, ...string[]];
  console.log(JSON.stringify(await calls[name]?.(...args)));
}
await provider.stop();
