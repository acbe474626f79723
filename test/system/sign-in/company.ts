/** Gateways on loopback at which people sign in, each behind a stand-in for a reverse proxy. */
import { writeFileSync } from "node:fs";
import { until } from "@arctic/testkit/agents/agents.ts";
import { PageVisitor } from "@arctic/testkit/agents/page-visitor.ts";
import { startOffice } from "@arctic/testkit/cli/office.ts";

export const pageOf = (index: number) => `http://127.0.0.1:9/gateway-${index}`;

export async function startCompany(size: number, secret: string) {
  const office = await startOffice(size, size, { isSignInBehindProxy: true });
  const { cluster, founder, client, at } = office;
  writeFileSync(at("secret"), secret);
  await until("all gateways have a data plane", async () =>
    (await client.allPeers()).every((peer) => peer.has_dataplane),
  );
  return {
    ...office,
    delegate: (index: number, issuer: string, flags: string) =>
      founder.ok(
        `sign-in setup --issuer ${issuer} --client-id arctic --client-secret-file ${at("secret")} --peer peer-${index} --page-url ${pageOf(index)} ${flags}`,
      ),
    async visitorAt(index: number, url = pageOf(index)) {
      const port = await until(
        "the page is open",
        async () => (await cluster.at(index).client.getSignInGateway()).port,
      );
      return new PageVisitor({ url, origin: () => `http://127.0.0.1:${port}` });
    },
    /** The accounts that have a lease, as the first peer sees them. */
    async leased() {
      const people = (await client.allPeople()).filter(({ leases }) => leases.some(({ is_active }) => is_active));
      return people.map(({ name }) => name.replace(/@.*/, "")).sort();
    },
  };
}

export type Company = Awaited<ReturnType<typeof startCompany>>;
