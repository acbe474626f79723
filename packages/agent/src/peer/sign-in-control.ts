/** What the API may ask of a gateway's sign-in service. */

import type { SignInTest } from "@arctic/client/schema";
import type { PeerId } from "@arctic/core";
import type { Fault } from "@arctic/core/faults";

/** A client of an OpenID Connect provider. Secrets and refresh tokens are used only for the client that they belong to. */
export interface ProviderClient {
  readonly issuer: string;
  readonly client_id: string;
}

/** The result of OpenID Connect discovery. A list is absent if the provider does not publish it. */
export type IssuerCheck =
  | {
      readonly ok: true;
      readonly scopes_supported: readonly string[] | undefined;
      readonly grant_types_supported: readonly string[] | undefined;
    }
  | { readonly ok: false; readonly fault: Fault };

export interface SignInState {
  /** Whether the delegation lists this gateway. */
  readonly is_delegated: boolean;
  /** The port of the page. Undefined while the page is closed. */
  readonly port: number | undefined;
  /** Whether this gateway has a secret for the delegation's client. */
  readonly has_secret: boolean;
  /** `unknown` until the gateway has asked the provider. */
  readonly provider: "unknown" | "reachable" | "failing";
  /** Why the page or the provider fails. `status` reports the same faults. */
  readonly faults: readonly Fault[];
}

export interface DelegatedControl {
  createTest(): SignInTest;
  findTest(id: string): SignInTest | undefined;
  /** Copies another gateway's people and devices, and returns the number of those devices. Throws if they cannot be stored. */
  adopt(from: PeerId): number;
}

export interface SignInControl {
  /** Undefined unless the delegation lists this gateway. */
  delegated(): DelegatedControl | undefined;
  /**
   * Stores a client's secret, before or after the delegation names that client. Without `secret`, the client is public. Throws if the disk
   * fails.
   */
  setSecret(client: ProviderClient & { readonly secret: string | undefined }): void;
  /** Runs discovery from this host. Does not reject. */
  checkIssuer(issuer: string): Promise<IssuerCheck>;
  state(): SignInState;
}
