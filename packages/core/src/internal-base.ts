/** Small helpers that all of Arctic's packages share. They are not for applications, and may change in any version. */

export { keepLatest, memoized, setLatest } from "./base/collections.ts";
export { isContainerBridge } from "./base/container-bridges.ts";
export { messageOf } from "./base/message-of.ts";
export { NOT_PUBLIC } from "./base/not-public.ts";
export { backoffMs, TokenBucket } from "./base/pacing.ts";
