import { peerId, samplePeer, sampleService } from "@arctic/testkit/cli/samples.ts";
import { expect, test } from "vitest";
import { pickPeer, pickService } from "../../src/session/pick.ts";
import { failureOf } from "../support/failure-of.ts";

const alpha = samplePeer("alpha");
const beta = samplePeer("beta");
const oldBeta = samplePeer("beta", { id: peerId("z"), state: "revoked" });

test("a peer is found by name or id, and active peers come first", () => {
  expect(pickPeer([alpha, oldBeta, beta], "beta")).toBe(beta);
  expect(pickPeer([alpha, oldBeta, beta], oldBeta.id)).toBe(oldBeta);
});

test("an unknown name lists the existing ones, the likeliest first", () => {
  const failure = failureOf(() => pickPeer([alpha, beta], "bet"));
  expect(failure.next).toBe(`Existing peers: beta (${beta.id}), alpha (${alpha.id})`);
});

test("an ambiguous name lists the matching ids", () => {
  const twin = sampleService("web", { id: sampleService("other").id });
  const failure = failureOf(() => pickService([sampleService("web"), twin], "web"));
  expect(failure.message).toBe('2 services are named "web". Use the id.');
  expect(failure.next).toContain(twin.id);
});
