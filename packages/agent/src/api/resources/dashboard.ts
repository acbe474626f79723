import { Refusal, servesDashboard } from "@arctic/controlplane/agent";
import { operatorKeyFrom, rfc3339FromMs, SCOPES } from "@arctic/core";
import { type Handlers, reply } from "./context.ts";

/** With these scopes a browser can read everything except the API's credentials. */
const READING = SCOPES.filter((scope) => ["peers.read", "services.read", "access.read"].includes(scope));

export const dashboardHandlers: Pick<Handlers, "createDashboardLink"> = {
  createDashboardLink: ({ context, caller, origin, body, peer }) => {
    if (!servesDashboard(peer().ownBody()))
      throw new Refusal("CONFLICT", "this peer's dashboard is off: arctic peers update PEER --dashboard turns it on");
    if (origin.type === "relay") throw new Refusal("FORBIDDEN", "a secret is not relayed: sign in at that peer itself");
    const { clientId } = caller ?? {};
    if (clientId === undefined) throw new Refusal("FORBIDDEN", "signing in needs a credential, not the recovery token");
    const now = context.clock.now();
    const operator = operatorKeyFrom(context.crypto, body.client_secret, { clientId });
    const key = peer().node.cluster.clients.key(operator.keyId);
    if (key?.clientId !== clientId || now >= key.opensUntil)
      throw new Refusal("UNAUTHORIZED", "body.client_secret: not the secret of the credential that signed the request");
    const { code, expiresAt } = context.dashboard.createLink(operator, body.read_only ? READING : undefined, now);
    return reply({ path: `/#sign-in=${code}`, expires_at: rfc3339FromMs(expiresAt) });
  },
};
