import type { Operation } from "@arctic/client/schema";
import { OPERATIONS, type OperationName } from "@arctic/client/schema";
import { SCOPES, type Scope } from "@arctic/core";
import { describe, expect, it } from "vitest";
import { requireAccess } from "../../../src/api/pipeline/authentication.ts";

const names = Object.keys(OPERATIONS) as OperationName[];
const nothing = { clientId: undefined, request: undefined, requestId: undefined, peer: undefined, operator: undefined };
const callerWith = (...scopes: Scope[]) => ({ type: "token" as const, scopes, ...nothing });
const answerOf = (operation: Operation, scopes: Scope[] | undefined) => {
  try {
    requireAccess(operation.access, scopes === undefined ? undefined : callerWith(...scopes));
    return "allowed";
  } catch (error) {
    return (error as { code: string }).code;
  }
};

describe("the access table", () => {
  it("is open without a token for health, discovery, identity, bootstrap, the upgrade, a succession and tickets alone", () => {
    const open = names.filter((name) => answerOf(OPERATIONS[name], undefined) === "allowed");
    expect(open).toEqual([
      "getLive",
      "getReady",
      "getDiscovery",
      "getJwks",
      "bootstrap",
      "getIdentity",
      "getCertificate",
      "surveyUpgrade",
      "upgradeCluster",
      "redeemTicket",
      "redeemSharedTicket",
      "getSuccession",
      "handOver",
      "askSuccessor",
      "redeemLogin",
    ]);
  });

  it("asks everyone else for a token", () => {
    for (const name of names) expect(["allowed", "UNAUTHORIZED"]).toContain(answerOf(OPERATIONS[name], undefined));
  });

  it.each(names)("opens %s to exactly the scope that it names, and to admin", (name) => {
    const operation: Operation = OPERATIONS[name];
    expect(answerOf(operation, ["admin"])).toBe("allowed");
    for (const scope of SCOPES.filter((candidate) => candidate !== "admin")) {
      const isOpen = ["public", "own_rule", "any_token", scope].includes(operation.access);
      expect(answerOf(operation, [scope])).toBe(isOpen ? "allowed" : "FORBIDDEN");
    }
  });

  it("lets nothing be written with a read scope", () => {
    // A dashboard link has the same rights as the caller who requests it, so the caller needs no particular scope.
    const isOpen = (access: Operation["access"]) => access === "own_rule" || access === "any_token";
    for (const name of names.filter(
      (candidate) => OPERATIONS[candidate].method !== "GET" && !isOpen(OPERATIONS[candidate].access),
    )) {
      expect(answerOf(OPERATIONS[name], ["peers.read", "services.read", "credentials.read"])).toBe("FORBIDDEN");
    }
  });
});
