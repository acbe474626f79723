import { type Rejection, type RejectionCode, rejectionOf } from "./rejection.ts";

/** The result of a check: the value, or the reason for the refusal. Bugs throw; remote misbehaviour never does. */
export type Result<T> =
  { readonly ok: true; readonly value: T } | { readonly ok: false; readonly rejection: Rejection };

export function ok<T>(value: T): Result<T> {
  return { ok: true, value };
}

export function err(code: RejectionCode, detail?: string): { readonly ok: false; readonly rejection: Rejection } {
  return { ok: false, rejection: rejectionOf(code, detail) };
}
