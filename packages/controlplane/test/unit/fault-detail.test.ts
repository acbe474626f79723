import { CATALOG, entryOf, withDetail } from "@arctic/controlplane";
import { type Fault, fault, faultText } from "@arctic/core/faults";
import { describe, expect, it } from "vitest";
import { FAULT_CODES } from "../../../dataplane/src/plan/contract/inspection.ts";
import { MAX_REPORT_BYTES, stateReportOf } from "../../src/records/state-report.ts";

const START = "to start the data plane: systemctl start arctic-dataplane";

describe("a fault that leaves the agent", () => {
  it.each<[Fault, string | undefined]>([
    [fault("dataplane_down", { cause: "socket_closed" }), `the control socket was closed. On that host, ${START}`],
    [fault("storage_failed", { error: "disk full" }), "disk full"],
    [fault("peer_silent", { error: "timed out" }), "timed out"],
    [fault("uplink_down", { uplink: "lte0", state: "down", reason: "no carrier" }), "no carrier"],
    [fault("webhook_failed", { cause: "no_name_server" }), "its webhook fails: no name server answers"],
    [fault("device_conflict", { cause: "name_of_network" }), "it has the name of a network: choose another name"],
    [
      fault("network_degraded", { cause: "socket_closed", gateway: "lyon" }),
      `lyon cannot reach its data plane: the control socket was closed. On lyon, ${START}`,
    ],
    [fault("peer_left"), undefined],
  ])("has its sentence in `detail`: %j", (found, detail) => {
    expect(withDetail(found).facts).toEqual({ ...found.facts, detail });
  });
});

describe("a fault that has only its sentence", () => {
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
    Array.from({ length: count }, (_, at) => {
      const found = fault("no_link", { cause: "dial_failed", peer_name: `site-${at}`, error });
      const released = { code: found.code, facts: { detail: faultText(found), peer_id: `peer_${at}` } };
      return { released, typed: { code: found.code, facts: { ...found.facts, ...released.facts } } };
    });

  it("has the typed facts if there is room", () => {
    const faults = noLinks(3, "refused").map(({ typed }) => typed);
    expect(gossiped(faults).faults).toEqual(faults);
  });

  it.each([
    ["has too many faults", noLinks(100, "refused")],
    ["cuts a sentence", noLinks(1, "x".repeat(2_100))],
  ])("is the same as without typed facts if it %s", (_, faults) => {
    const report = gossiped(faults.map(({ typed }) => typed));
    expect(report).toEqual(gossiped(faults.map(({ released }) => released)));
    expect(JSON.stringify(report).length).toBeLessThanOrEqual(MAX_REPORT_BYTES);
  });

  it("drops the typed facts before it drops the reasons of services", () => {
    const faults = noLinks(5, "x".repeat(500));
    const states = new Map([..."abcde"].map((id) => [id, { state: "inactive" as const, reason: id.repeat(600) }]));
    const report = stateReportOf(states, [], { faults: faults.map(({ typed }) => typed) });
    expect(report.faults).toEqual(faults.map(({ released }) => released));
    expect(report.usual.reason).toBe("a".repeat(600));
  });
});
