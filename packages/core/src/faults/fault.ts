/** Creates faults and renders them. */

import { AGENT_FAULTS } from "./agent.ts";
import { CLUSTER_FAULTS } from "./cluster.ts";
import { FIREWALL_FAULTS } from "./firewall.ts";
import { HOST_FAULTS } from "./host.ts";
import { NAME_FAULTS } from "./names.ts";
import { NETWORK_FAULTS } from "./networks.ts";
import { PATH_FAULTS } from "./paths.ts";
import { POLICY_FAULTS } from "./policy.ts";
import { REFUSAL_FAULTS } from "./refusals.ts";
import { type Advice, adviceFrom, adviceText } from "./remedy.ts";
import { RESOLVER_FAULTS } from "./resolver.ts";
import { SERVICE_FAULTS } from "./services.ts";
import { SIGN_IN_FAULTS } from "./sign-in.ts";
import { type Facts, type FaultTable, lookUp, type Sentence } from "./table.ts";

export const SENTENCES = {
  ...AGENT_FAULTS,
  ...CLUSTER_FAULTS,
  ...FIREWALL_FAULTS,
  ...HOST_FAULTS,
  ...NAME_FAULTS,
  ...NETWORK_FAULTS,
  ...PATH_FAULTS,
  ...POLICY_FAULTS,
  ...REFUSAL_FAULTS,
  ...RESOLVER_FAULTS,
  ...SERVICE_FAULTS,
  ...SIGN_IN_FAULTS,
};

/** Something that is wrong. `Code` is any string by default, because a fault may come from another release. */
export interface Fault<Code extends string = string> {
  readonly code: Code;
  readonly facts: Facts;
}

/** The codes that this release knows. */
export type FaultCode = keyof typeof SENTENCES;

/** The facts that a code requires. */
export type FactsOf<Code extends FaultCode> = FactsOfEntry<(typeof SENTENCES)[Code]>;

type FactsOfEntry<Entry> = Entry extends Sentence
  ? FactsOfSentence<Entry>
  : { [Cause in keyof Entry]: { readonly cause: Cause } & FactsOfSentence<Entry[Cause]> }[keyof Entry];

type FactsOfSentence<Write> = Write extends (facts: infer Read) => unknown
  ? { readonly [Name in keyof Read]-?: Read[Name] & string }
  : never;

type FactsArgument<Code extends FaultCode> = [keyof FactsOf<Code>] extends [never] ? [] : [facts: FactsOf<Code>];

/** Creates a fault. A missing or unknown fact is a compile error. */
export function fault<Code extends FaultCode>(code: Code, ...facts: FactsArgument<Code>): Fault<Code>;
export function fault(code: string, facts: Facts = {}): Fault {
  return { code, facts };
}

/**
 * Returns a fault's sentence and its remedies. A fault from another release may have an unknown code or cause, or lack a
 * fact. The sentence is then the fact `detail`, which holds that release's text, or else the code.
 */
export function faultAdvice(found: Fault): Advice {
  return adviceFrom(knownAdvice(found) ?? found.facts.detail ?? found.code);
}

/** Returns {@link faultAdvice} as one line. */
export function faultText(found: Fault): string {
  return adviceText(faultAdvice(found));
}

/** Returns undefined if the code or the cause is unknown, or if a fact is missing. */
export function knownAdvice({ code, facts }: Fault): string | Advice | undefined {
  const sentence = sentenceOf(code, facts);
  return sentence && write(sentence, facts);
}

/**
 * Like {@link faultText}, but does not check for missing facts. Use it on a hot path, for a fault that this process has
 * created.
 */
export function ownFaultText({ code, facts }: Fault<FaultCode>): string {
  return adviceText(adviceFrom(sentenceOf(code, facts)?.(facts as never) ?? facts.detail ?? code));
}

function sentenceOf(code: string, facts: Facts): Sentence | undefined {
  const entry = lookUp<FaultTable[string]>(SENTENCES, code);
  return typeof entry === "object" ? lookUp(entry, facts.cause ?? "") : entry;
}

/** Returns undefined if the sentence reads a fact that is missing. */
function write(sentence: Sentence, facts: Facts): string | Advice | undefined {
  let isComplete = true;
  // The names of a sentence's facts exist only in its type, so watch which names it reads.
  const watched = new Proxy(facts, {
    get(_, name: string) {
      const value = lookUp(facts, name);
      if (value === undefined) isComplete = false;
      return value ?? "";
    },
  });
  const text = sentence(watched as never);
  return isComplete ? text : undefined;
}

/** Returns a string that is equal for two faults exactly if their codes and their facts are equal. */
export function faultKey({ code, facts }: Fault): string {
  const names = Object.keys(facts).sort();
  return JSON.stringify([code, names.map((name) => [name, facts[name]])]);
}
