import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { sampleOrAll } from "@arctic/testkit/base/repeats.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { expect, test } from "vitest";
import { companyOf } from "./companies.ts";
import { compareCompany } from "./compare.ts";

const COMPANIES = [companyOf("hypervisor", "campus", ["north"]), companyOf("docker", "hypervisor", [])];

describeUnlessMissing(await missingForWorld(), "the machines that people have", () => {
  test.each(sampleOrAll(COMPANIES))(
    "guests, containers and VLANs are served alike: $text",
    { timeout: 240_000 },
    async (company) => {
      expect(await compareCompany(company)).toEqual([]);
    },
  );
});
