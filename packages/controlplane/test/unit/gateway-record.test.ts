import { fault, faultText } from "@arctic/core/faults";
import { reportWith } from "@arctic/testkit/doubles/scripted-dataplane.ts";
import { describe, expect, it } from "vitest";
import { fittedReport } from "../../src/records/gateway-record.ts";
import { MAX_REPORT_BYTES } from "../../src/records/state-report.ts";

/** Returns the report of a gateway that refuses `count` networks, with and without the faults' facts. */
function reportsWith(count: number) {
  const found = fault("link_down", { cause: "no_carrier", link: "lan0" });
  const faults = Array.from({ length: count }, (_, at) => ({
    cidr: `10.1.${at}.0/24`,
    code: found.code,
    reason: faultText(found),
  }));
  return {
    typed: reportWith(["10.1.0.1/24"], { faults: faults.map((one) => ({ ...one, facts: found.facts })) }),
    plain: reportWith(["10.1.0.1/24"], { faults }),
  };
}

describe("a gossiped gateway report", () => {
  it("has the faults' facts if there is room", () => {
    const { typed } = reportsWith(3);
    expect(fittedReport(typed)).toEqual(typed);
  });

  it("drops the facts before it drops a fault", () => {
    const { typed, plain } = reportsWith(50);
    expect(fittedReport(typed)).toStrictEqual(plain);
  });

  it("is the same as without facts if its lists are cut", () => {
    const { typed, plain } = reportsWith(200);
    const fitted = fittedReport(typed);
    expect(fitted).toStrictEqual(fittedReport(plain));
    expect(fitted.is_partial).toBe(true);
    expect(JSON.stringify(fitted).length).toBeLessThanOrEqual(MAX_REPORT_BYTES);
  });
});
