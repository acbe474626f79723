/**
 * Describes what is wrong as data: a code and its facts. The code that detects a fault creates the value, programs
 * compare codes and facts, and the tables in `faults/` hold the sentences that people read.
 *
 * ```ts
 * const found = fault("link_down", { cause: "no_carrier", link: "lan0" });
 * faultText(found); // "lan0, the link into its network, has no carrier: check its cable or switch"
 * ```
 */

export {
  type FactsOf,
  type Fault,
  type FaultCode,
  fault,
  faultAdvice,
  faultKey,
  faultText,
  ownFaultText,
} from "./faults/fault.ts";
export type { ChainFacts } from "./faults/firewall.ts";
export { type Capability, type MissingWireguard, type ModuleEffect, WITHOUT_CAPABILITY } from "./faults/host.ts";
export {
  type Advice,
  advice,
  adviceFrom,
  adviceIn,
  adviceText,
  arctic,
  atHost,
  commandText,
  onRouter,
  type Remedy,
  remedyLines,
  remedySteps,
  reworded,
  type Words,
  wordsOf,
} from "./faults/remedy.ts";
