import { CATALOG, entryOf } from "@arctic/controlplane";
import { type Fault, fault, faultText } from "@arctic/core/faults";
import { describe, expect, it } from "vitest";
import { FAULT_CODES } from "../../../dataplane/src/plan/contract/inspection.ts";
import { MAX_REPORT_BYTES, stateReportOf } from "../../src/records/state-report.ts";

describe("a fault of the last release that has only its sentence", () => {
  const ofPolicy = Object.keys(CATALOG).filter((code) =>
    /^(network|device|rule|service_(inactive|degraded))/.test(code),
  );
  const ofAgent = ["dataplane_down", "plan_refused", "uplink_down", "webhook_failed", "port_filtered", "reported"];
  // The messages of these two faults contain no facts.
  const ofDataplane = FAULT_CODES.filter((code) => code !== "no_bbr" && code !== "clock_not_kept");

  it.each([...ofPolicy, ...ofAgent, ...ofDataplane])("with the code %s shows its detail", (code) => {
    expect(entryOf(code).text({ name: "lyon", detail: "its own words" })).toContain("its own words");
  });
});

describe("a gossiped report", () => {
  const gossiped = (faults: Fault[]) => stateReportOf(new Map(), [], { faults });
  const noLinks = (count: number, error: string) =>
    Array.from({ length: count }, (_, at) =>
      fault("no_link", { cause: "dial_failed", peer_name: `site-${at}`, error }),
    );

  it("has the faults with their facts", () => {
    expect(gossiped(noLinks(3, "refused")).faults).toEqual(noLinks(3, "refused"));
  });

  it.each([
    ["counts the faults that it omits", noLinks(100, "refused"), /\d+ more problems/],
    ["cuts a long fact", noLinks(1, "x".repeat(9_000)), /arctic doctor has the whole text/],
  ])("%s to fit into a record", (_, faults, lastText) => {
    const report = gossiped(faults);
    expect(faultText(report.faults?.at(-1) as Fault)).toMatch(lastText);
    expect(JSON.stringify(report).length).toBeLessThanOrEqual(MAX_REPORT_BYTES);
  });
});
