/** Faults of a gateway at which people sign in. In the sentences, "it" refers to that gateway. */

import { framed } from "./frame.ts";
import type { Facts, FaultTable } from "./table.ts";

/** `error` is the code of Node's error, or OAuth's error code. */
const PROVIDER_FAILED = {
  unreachable: ({ error }: Facts<"error">) =>
    `the provider is unreachable (${error}): check the issuer's address, and this host's DNS and firewall`,
  certificate_untrusted: ({ error }: Facts<"error">) =>
    `the provider's certificate is not trusted (${error}): for a private CA, set NODE_EXTRA_CA_CERTS in /etc/default/arctic-agent and restart the agent`,
  insecure: () => "the provider uses plain HTTP, which is allowed only on loopback: use an https issuer",
  not_a_provider: ({ error }: Facts<"error">) =>
    `the issuer has no OpenID Connect configuration at /.well-known/openid-configuration (${error}): check its address`,
  issuer_differs: ({ issuer }: Facts<"issuer">) => `the provider calls itself ${issuer}: use exactly that issuer`,
  client_refused: ({ error }: Facts<"error">) =>
    `the provider refuses the client (${error}): check the client's id, and give this gateway the current secret`,
  grant_refused: () => "the provider refuses the code or the refresh token",
  request_refused: ({ error }: Facts<"error">) =>
    `the provider refuses the request (${error}): check the client's grant types, scopes and redirect address there`,
  reply_invalid: ({ error }: Facts<"error">) => `the provider's reply is not valid (${error})`,
  clock_skew: () => "the provider's clock and this host's clock differ by over five minutes: set them, and use NTP",
  groups_omitted: () =>
    "the provider omits the groups claim for people in too many groups: configure it to send only the groups that are assigned to the application",
};

export const SIGN_IN_FAULTS = {
  /** One request to the OpenID Connect provider has failed. */
  provider_failed: PROVIDER_FAILED,
  sign_in_provider_failed: framed(
    PROVIDER_FAILED,
    (_, why) => `sign-ins or renewals fail, so leases will expire, because ${why}`,
  ),
  sign_in_lock_out: {
    many_refused: ({ count }: Facts<"count">) =>
      `${count} people have lost their leases within a day, because the provider refuses them or reports no delegated group: see sign_in.lease_ended in its log. Block those who have left; the others get their leases back once the provider accepts them`,
    no_tokens: ({ count }: Facts<"count">) =>
      `it cannot renew ${count} of its leases, for lack of refresh tokens: allow the scope offline_access at the provider, or set the client secret again after a restore. Then ask those people to sign in`,
    many_aged: ({ count }: Facts<"count">) =>
      `the sign-ins of ${count} people are about to reach their maximum age, or have just reached it: ask those people to sign in again`,
    certificate_ends: ({ date }: Facts<"date">) =>
      `the certificate of its sign-in page is not valid after ${date}: renew the file in sign_in_certificate`,
  },
  sign_in_failed: {
    port_in_use: ({ port }: Facts<"port">) =>
      `its sign-in page is closed, because port ${port} is in use: stop the program that listens on it, or set sign_in_port`,
    cannot_listen: ({ port, error }: Facts<"port" | "error">) =>
      `its sign-in page cannot listen on port ${port} (${error}): check sign_in_host, and set sign_in_port to 1024 or more`,
    certificate_unusable: ({ error }: Facts<"error">) =>
      `its sign-in page cannot use sign_in_certificate and sign_in_key (${error}): both must be PEM files that the agent's user can read`,
    not_stored: ({ error }: Facts<"error">) => `it cannot store sign-ins and leases: ${error}`,
  },
} satisfies FaultTable;
