import { existsSync } from "node:fs";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { testBeyondSample } from "@arctic/testkit/base/repeats.ts";
import { afterEach, beforeEach, expect, test } from "vitest";
import { type Company, pageOf, startCompany } from "./company.ts";
import { GLEWLWYD, startGlewlwyd } from "./glewlwyd.ts";
import { startLemonLdap, TEMPLATES } from "./lemonldap.ts";
import { ACCOUNTS, type RealProvider, SECRET } from "./real-provider.ts";

const missing = [GLEWLWYD, TEMPLATES].every(existsSync) ? undefined : "Glewlwyd or LemonLDAP::NG is not installed";

describeUnlessMissing(missing, "leases with real providers", () => {
  let company: Company;
  beforeEach(async () => {
    company = await startCompany(1, SECRET);
  });
  afterEach(() => company?.remove());

  const faults = async () => (await company.client.getSignInGateway()).faults?.map(({ facts }) => facts.cause);
  const refusals = () => company.agent.logLines.filter((line) => line.includes("lease_ended")).length;

  async function enrolAll(provider: RealProvider, flags: string): Promise<void> {
    await company.delegate(0, provider.issuer, `--lasts 40s ${flags}`);
    for (const account of ACCOUNTS) {
      const visitor = await company.visitorAt(0);
      const refusal = await visitor.finish(await provider.authorize(visitor, account));
      expect(refusal, company.agent.logLines.at(-1)).toBeUndefined();
      await visitor.addDevice("laptop");
    }
  }

  test("Glewlwyd: a deleted account is refused, and a disabled one ends with the maximum age", async () => {
    const provider = await startGlewlwyd(company.at("provider"), pageOf(0));
    await enrolAll(provider, "--group staff=*");
    await provider.disable("anna");
    await provider.delete("ben");
    await expect.poll(company.leased).toEqual(["anna", "carla"]);
    expect([refusals(), await faults()]).toEqual([1, []]);
    await company.founder.ok("sign-in setup --max-age 20s");
    await expect.poll(company.leased).toEqual([]);
  });

  testBeyondSample(
    "LemonLDAP::NG: everybody returns after an outage of its database, but a leaver does not",
    {},
    async () => {
      const provider = await startLemonLdap(company.at("provider"), pageOf(0));
      await enrolAll(provider, "--group staff=Staff --scopes openid,email,offline_access");
      provider.deleteSessionsOf("carla");
      await expect.poll(company.leased).toEqual(["anna", "ben"]);
      expect(refusals()).toBe(1);
      provider.sql("ALTER TABLE users RENAME TO away");
      await expect.poll(faults).toEqual(["many_refused"]);
      provider.sql("ALTER TABLE away RENAME TO users");
      await expect.poll(company.leased).toEqual(["anna", "ben"]);
      expect(await faults()).toEqual([]);
    },
  );
});
