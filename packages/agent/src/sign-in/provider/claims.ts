/** What a gateway asks of a provider, and what it concludes from the claims that it gets. Pure. */
import type { Millis } from "@arctic/core";
import type { Delegation } from "@arctic/core/access";
import { claimValues, groupsForClaims, hasUnverifiedEmail, personIdOf } from "@arctic/core/internal";
import { ProviderFailure } from "./failure.ts";

export type Claims = Readonly<Record<string, unknown>>;

/** A person, as the provider has just described them. */
export interface Identity {
  readonly id: string;
  /** Undefined if the provider sent no name. */
  readonly name: string | undefined;
  /** The delegated groups. */
  readonly groups: readonly string[];
  /** For the log: the values of the claims that decide about groups, and the names of all claims. */
  readonly received: string;
  readonly claims: Claims;
}

const CLOCK_TOLERANCE_S = 300;
const MAX_NAME_LENGTH = 100;
const UNVERIFIED_MARK = " (unverified)";
const MAX_RECEIVED_LENGTH = 2_000;

/** Returns the scope, and the parameters without which the provider would issue no refresh token. */
export function authorizationParameters(
  { issuer, scopes }: Pick<Delegation, "issuer" | "scopes">,
  choosesAccount = false,
): Record<string, string> {
  const host = URL.parse(issuer)?.hostname ?? "";
  const all = [...new Set(["openid", ...scopes])];
  // Google refuses the scope `offline_access`, and has a parameter instead.
  if (host === "accounts.google.com")
    return {
      scope: all.filter((one) => one !== "offline_access").join(" "),
      access_type: "offline",
      prompt: choosesAccount ? "select_account consent" : "consent",
    };
  // OpenID Connect Core section 11 requires the prompt. Entra ID does not, and would refuse it to people who may not consent.
  const isEntra = /^login\.microsoftonline\.(com|us)$/.test(host);
  const prompts = all.includes("offline_access") && !isEntra ? ["consent"] : [];
  // Few providers have a chooser of accounts, but all can show their login form.
  if (choosesAccount) prompts.unshift(isEntra ? "select_account" : "login");
  return { scope: all.join(" "), ...(prompts.length > 0 && { prompt: prompts.join(" ") }) };
}

/** Throws ProviderFailure if a token that the provider has just issued is expired or lies in the future. */
export function checkTimes({ exp, iat, nbf }: Claims, now: Millis): void {
  const nowS = Math.round(now / 1000);
  const aheadS = Math.max(Number(iat), Number(nbf ?? 0)) - nowS;
  const expiredS = nowS - Number(exp);
  if (aheadS <= CLOCK_TOLERANCE_S && expiredS <= CLOCK_TOLERANCE_S) return;
  const detail = aheadS > 0 ? `is dated ${aheadS} s ahead` : `expired ${expiredS} s ago`;
  throw new ProviderFailure({ cause: "clock_skew" }, `the ID token ${detail}`);
}

/** Returns the claims that the delegation maps to groups, and that are not among these claims. */
export function missingClaims({ groups }: Pick<Delegation, "groups">, claims: Claims): string[] {
  const isPresent = (name: string): boolean => Object.keys(claims).some((own) => `${name}.`.startsWith(`${own}.`));
  return groups.flatMap(({ claim }) => (claim === undefined || isPresent(claim) ? [] : claim));
}

/**
 * Throws ProviderFailure if the provider only points to a claim that the delegation needs. Entra ID does so for a person
 * in more than 200 groups, and calls it an overage.
 */
export function checkOverage(delegation: Pick<Delegation, "groups">, claims: Claims): void {
  const isOmitted = (name: string): boolean =>
    Object.hasOwn(Object(claims._claim_names), name) || (name === "groups" && Boolean(claims.hasgroups));
  if (missingClaims(delegation, claims).some(isOmitted)) throw new ProviderFailure({ cause: "groups_omitted" });
}

export function identityFrom(delegation: Pick<Delegation, "issuer" | "groups">, claims: Claims): Identity {
  const name = [claims.email, claims.preferred_username, claims.name, claims.upn]
    .map((one) => (typeof one === "string" ? displayed(one) : ""))
    .find((one) => one !== "");
  const mapped = [...new Set(delegation.groups.flatMap(({ claim }) => claim ?? []))];
  const values = mapped.map((claim) => `${claim}=${JSON.stringify(claimValues(claims, claim))}`);
  const received = `${values.join(" ")} among the claims ${JSON.stringify(Object.keys(claims))}`.slice(
    0,
    MAX_RECEIVED_LENGTH,
  );
  return {
    id: personIdOf(delegation.issuer, String(claims.sub)),
    // Operators select people by their names, and anybody may have claimed such an address.
    name: name?.includes("@") && hasUnverifiedEmail(claims) ? withMark(name) : name,
    groups: groupsForClaims(delegation, claims),
    received,
    claims,
  };
}

function withMark(address: string): string {
  return `${displayed(address.slice(0, MAX_NAME_LENGTH - UNVERIFIED_MARK.length))}${UNVERIFIED_MARK}`;
}

/** People may choose their own names, and operators' terminals display them. Removes control characters and half surrogates. */
function displayed(name: string): string {
  return name
    .slice(0, MAX_NAME_LENGTH)
    .replace(/[\p{C}\p{Zl}\p{Zp}]/gu, "")
    .trim();
}
