import { object } from "../encoding/shape.ts";
import { decisionKind } from "./define.ts";

/** The subject that a policy record is about, such as `rule:web`. Its id is a stamp of 16 digits, a colon and the subject. */
export function policySubjectOf(id: string): string {
  return id.slice(17);
}

/**
 * An operator's decision about one network, rule, service or setting. The body has the subject's `value`, or marks the
 * subject as `deleted`. Any body is accepted, so a value from a later release still replaces the previous value.
 */
export const policyKind = /* @__PURE__ */ (() =>
  decisionKind({
    name: "policy",
    checkId: (id) => (/^\d{16}:[a-z]+:./.test(id) ? undefined : "not STAMP:TYPE:NAME"),
    shape: object({}),
  }))();
