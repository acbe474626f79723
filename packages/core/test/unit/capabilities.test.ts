import { peerBody } from "@arctic/testkit/core/fixtures.ts";
import { describe, expect, it } from "vitest";
import { capabilitiesOf, hasFeature } from "../../src/compat/capabilities.ts";
import type { PeerBody } from "../../src/kinds/peer.ts";

const pegasus = { port: 7000, tls_fingerprint: "a".repeat(64) };
const agentWith = (features: readonly string[]) =>
  peerBody("a", { pegasus, features: [...features] }) as unknown as PeerBody;
const namesOf = (body: PeerBody | undefined) =>
  Object.entries(capabilitiesOf(body)).flatMap(([name, isPresent]) => (isPresent ? name : []));

describe("the capabilities of a peer", () => {
  it("are none for a 0.2 peer, and for a peer without a record", () => {
    expect(namesOf(peerBody("a", { pegasus }) as unknown as PeerBody)).toEqual([]);
    expect(namesOf(undefined)).toEqual([]);
  });

  it("are only networks for a 0.3 peer", () => {
    expect(namesOf(agentWith(["access"]))).toEqual(["knowsNetworks"]);
  });

  it("lack only revocations and failovers for a 0.4 peer", () => {
    const features = ["access", "gateway", "names", "devices"];
    const of04 = namesOf(agentWith(features));
    const added = namesOf(agentWith([...features, "revocations"])).filter((name) => !of04.includes(name));
    expect(added).toEqual(["enforcesRevocations", "followsFailovers"]);
  });

  it("lack only change sets, expiring rules, kept removals and names for a 0.5 peer", () => {
    const features = ["access", "gateway", "names", "devices", "revocations"];
    const of05 = namesOf(agentWith(features));
    const added = namesOf(agentWith([...features, "changes"])).filter((name) => !of05.includes(name));
    expect(added).toEqual(["knowsChangeSets", "knowsRuleExpiry", "keepsRemovals", "knowsNames"]);
  });

  it("include TCP from the tunnel while the peer has no data plane", () => {
    const { pegasus: _, ...body } = agentWith(["access"]);
    expect(capabilitiesOf(body)).toMatchObject({ acceptsTunnelledTcp: true, reportsSite: false });
  });
});

it("the deprecated hasFeature reads the record's list", () => {
  expect(hasFeature(agentWith(["access"]), "access")).toBe(true);
  expect(hasFeature(agentWith(["access"]), "gateway")).toBe(false);
});
