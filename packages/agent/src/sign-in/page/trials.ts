/** The trial sign-ins of `arctic sign-in test`. A trial stores nothing, and gives nobody a lease or a session. */

import type { SignInCheck, SignInTest } from "@arctic/client/schema";
import { endpointOf, fileSourceOf, hostOf, isPrivateHost } from "@arctic/controlplane/agent";
import type { Delegation } from "@arctic/core/access";
import { messageOf } from "@arctic/core/internal/base";
import type { LocalPeer } from "../../peer/local-peer.ts";
import type { Identity } from "../provider/claims.ts";
import { ProviderFailure } from "../provider/failure.ts";
import type { SignedIn } from "../provider/openid.ts";
import { asFailure, type Provider } from "../provider/provider.ts";
import { randomToken, SIGN_IN_SECONDS } from "./sessions.ts";

const MAX_TRIALS = 20;

/** These claims describe the token or the provider's session, and not the person. */
const TOKEN_CLAIM = /^(nonce|sid|jti|session_state|exp|iat|nbf|\w_hash|at_hash|_claim_sources)$|token/i;

export class Trials {
  readonly #peer: LocalPeer;
  readonly #provider: Provider;
  readonly #delegation: () => Delegation;
  #trials: { readonly test: SignInTest; readonly endsAtMs: number }[] = [];

  constructor(peer: LocalPeer, provider: Provider, delegation: () => Delegation) {
    this.#peer = peer;
    this.#provider = provider;
    this.#delegation = delegation;
  }

  create(): SignInTest {
    const { identity, clock } = this.#peer;
    const page = this.#delegation().gateways.find(({ peer_id }) => peer_id === identity.peerId)?.url ?? "";
    const id = randomToken().slice(0, 16);
    const test = { id, url: `${page}/login?test=${id}`, is_finished: false, checks: [this.#endpointCheck(page)] };
    this.#trials = [...this.#trials, { test, endsAtMs: clock.elapsedMs() + SIGN_IN_SECONDS * 1000 }].slice(-MAX_TRIALS);
    return test;
  }

  find(id: string): SignInTest | undefined {
    return this.#trials.find(({ test, endsAtMs }) => test.id === id && endsAtMs > this.#peer.clock.elapsedMs())?.test;
  }

  /** Records the result of `signIn` and of one renewal. */
  async finish(test: SignInTest, signIn: Promise<SignedIn>): Promise<void> {
    try {
      const signedIn = await signIn;
      const { identity } = signedIn;
      test.claims = Object.fromEntries(Object.entries(identity.claims).filter(([name]) => !TOKEN_CLAIM.test(name)));
      test.checks.push(this.#personCheck(identity), groupsCheck(identity), await this.#renewalCheck(signedIn));
    } catch (error) {
      const remedy = "Compare the client at the provider with arctic sign-in show.";
      test.checks.push({ name: "sign-in", text: messageOf(error), remedy });
    }
    test.is_finished = true;
  }

  #personCheck({ id, name = id }: Identity): SignInCheck {
    const isBlocked = this.#peer.policy.blocks.some((block) => block.name === id);
    if (isBlocked) return { name: "sign-in", text: `${name} is blocked`, remedy: `Run arctic people unblock ${id}` };
    return { name: "sign-in", text: `the provider has signed in ${name}` };
  }

  async #renewalCheck({ identity, refreshToken }: SignedIn): Promise<SignInCheck> {
    const name = "renewal";
    const remedy = "Allow refresh tokens for the client at the provider, and add offline_access to --scopes.";
    if (refreshToken === undefined)
      return { name, text: "the provider sent no refresh token, so leases cannot be renewed automatically", remedy };
    const answer = await this.#provider.renew(this.#delegation(), refreshToken, () => {}).catch(asFailure);
    if (answer instanceof ProviderFailure) return { name, text: answer.message, remedy };
    if (answer === undefined)
      return { name, text: "it works, but has no claims, so groups change only with a sign-in" };
    if (answer.id === identity.id && String(answer.groups) === String(identity.groups))
      return { name, text: "it works, and gives the same groups" };
    return {
      name,
      text: `it gives another subject or other groups. The provider sent ${answer.received}`,
      remedy: "Let the provider send the same claims after a renewal, in the ID token or at its userinfo endpoint.",
    };
  }

  #endpointCheck(page: string): SignInCheck {
    const name = "endpoint";
    const { policy, identity } = this.#peer;
    const gateway = fileSourceOf(this.#peer, policy, undefined).gatewayOf(identity.peerId);
    if (gateway === undefined)
      return { name, text: "the gateway serves no devices", remedy: "Run arctic doctor on that host." };
    const endpoint = endpointOf({ person: {} }, policy.deviceDefaults, gateway);
    if (!isPrivateHost(hostOf(endpoint)) || isPrivateHost(new URL(page).hostname))
      return { name, text: `devices connect to ${endpoint} over UDP` };
    return {
      name,
      text: `devices connect to ${endpoint}, which is private although the page is public`,
      remedy: "Set the public address: arctic devices defaults --endpoint HOST:PORT",
    };
  }
}

function groupsCheck({ groups, received }: Identity): SignInCheck {
  if (groups.length > 0) return { name: "groups", text: groups.join(", ") };
  return {
    name: "groups",
    text: `none, so this person would be refused. The provider sent ${received}`,
    remedy:
      "Set --groups-claim and --group to a claim and a value that the provider sends. The provider may need a scope or a mapper for them.",
  };
}
