import { ApiError, type Client, type Delegation, type DelegationInput, type Peer } from "@arctic/client";
import { countText } from "@arctic/client/portable";
import { isEnded } from "@arctic/controlplane";
import * as Flags from "@oclif/core/flags";
import { PolicyCommand } from "../../access/policy-command.ts";
import { dryRunFlags } from "../../access/preview.ts";
import { warn } from "../../devices/warnings.ts";
import { EXIT, Failure } from "../../host/failure.ts";
import { namesText } from "../../session/file-watch.ts";
import { pickPeer } from "../../session/pick.ts";
import { awaitPages } from "../../sign-in/closed-pages.ts";
import { handOverSecret, readSecret } from "../../sign-in/secret.ts";
import { defaultScopes, devicesEndedBy, termsFlags, termsFrom } from "../../sign-in/terms.ts";
import { gatewayName, termsFields } from "../../sign-in/view.ts";
import { say } from "../../view/output.ts";
import { fields, oneLine } from "../../view/table.ts";

export default class SignInSetup extends PolicyCommand {
  static override summary = "Let people enrol their own devices with the company's sign-in.";
  static override description =
    "It checks the issuer from the gateway, signs the delegation, and prints the redirect address to register at the provider. " +
    "Run it again to change the settings or to add a gateway: a flag that you leave out keeps its value. The client secret goes " +
    "straight to the gateway's agent, and never through another peer. Exits with 6 if a gateway did not get it.";
  static override examples = [
    "arctic sign-in setup --issuer https://id.example.com/realms/corp --client-id arctic --peer hq --page-url https://vpn.example.com --group staff=Staff --group finance=Finance",
    "arctic sign-in setup --peer lyon --page-url https://vpn-lyon.example.com",
    "arctic sign-in setup --add-group sales=Sales",
    "arctic sign-in setup --client-secret-file new-secret.txt",
  ];
  static override flags = {
    ...termsFlags,
    "client-secret-file": Flags.string({
      helpValue: "FILE",
      summary: "File with the client's secret, or - for stdin. Default: ask, if the client or the gateway is new.",
    }),
    "public-client": Flags.boolean({ summary: "The client has no secret.", exclusive: ["client-secret-file"] }),
    ...dryRunFlags,
  };

  async run(): Promise<void> {
    const { flags: given } = await this.parse(SignInSetup);
    const flags = { ...given, peer: undefined };
    const session = await this.connect(flags);
    const { client } = session;
    const [{ delegation: before }, peers] = await Promise.all([client.getSignIn(), client.allPeers()]);
    const asked = termsFrom(given, before, peers);
    await client.checkChanges([{ type: "delegation", value: asked }]);

    const gateways = asked.gateways.flatMap(
      ({ peer_id }) => peers.find((one) => one.id === peer_id && !isEnded(one)) ?? [],
    );
    const isSameClient = before?.issuer === asked.issuer && before.client_id === asked.client_id;
    const fresh = gateways.filter(({ id }) => !isSameClient || !before.gateways.some(({ peer_id }) => peer_id === id));
    const supported = await checkIssuer(client, fresh, asked);
    const terms = { ...asked, scopes: asked.scopes ?? defaultScopes(supported, asked) };
    const question = before && (await questionAboutLosses(client, before, terms));
    if (!(await this.mayChange(client, [{ type: "delegation", value: terms }], flags, { question }))) return;

    const isSecretGiven = flags["client-secret-file"] !== undefined || flags["public-client"];
    const chosen = given.peer === undefined ? gateways : [pickPeer(peers, given.peer)];
    const receivers = [...new Set([...fresh, ...(isSecretGiven ? chosen : [])])];
    const needsSecret = receivers.length > 0 && !flags["public-client"];
    const client_secret = needsSecret ? await readSecret(flags["client-secret-file"]) : undefined;

    const rules = await client.allRules();
    const writer = before === undefined ? client.ifNew() : client.ifMatch(before.etag);
    const delegation = await writer.putDelegation(terms);
    const missed: string[] = [];
    for (const gateway of receivers) {
      const secret = { issuer: terms.issuer, client_id: terms.client_id, client_secret };
      const reason = await handOverSecret(session, flags, gateway, secret);
      if (reason !== undefined && needsSecret) missed.push(`${gateway.name} (${reason})`);
    }

    const redirect_urls = delegation.gateways.map(({ url }) => `${url}/callback`);
    this.print(flags, { ...delegation, redirect_urls }, () => setupText(delegation, peers));
    await awaitPages(client, receivers);
    sayNextSteps(
      delegation,
      rules.flatMap(({ from }) => from),
    );
    if (missed.length === 0) return;
    throw new Failure(
      EXIT.partial,
      "SECRET_NOT_DELIVERED",
      oneLine(`the delegation is stored, but the client secret did not reach ${missed.join(", ")}.`),
      {
        next: "The secret is never relayed. Run this as root on that gateway: arctic sign-in setup --peer GATEWAY --client-secret-file FILE",
      },
    );
  }
}

/** Makes each gateway read the issuer's discovery document. Returns the scopes that the provider lists. */
async function checkIssuer(
  client: Client,
  gateways: readonly Peer[],
  terms: DelegationInput,
): Promise<string[] | undefined> {
  let supported: string[] | undefined;
  for (const [at, gateway] of gateways.entries()) {
    const answering = gateway.is_local ? client : client.viaPeer(gateway.id);
    const { scopes_supported, grant_types_supported } = await answering
      .checkIssuer(terms.issuer)
      .catch((error: unknown) => {
        if (!(error instanceof ApiError && error.code === "CONFLICT")) throw error;
        const message = oneLine(`${gateway.name} cannot use the issuer: ${error.message.replace(/\.$/, "")}.`);
        throw new Failure(EXIT.general, "ISSUER_UNUSABLE", message, {
          next: "Nothing was changed.",
          details: error.details,
        });
      });
    supported = scopes_supported;
    if (at === 0 && grant_types_supported?.includes("refresh_token") === false)
      warn([
        "the provider offers no refresh tokens. People must sign in again after each lease, and a leaver keeps access until then.",
      ]);
  }
  return supported;
}

async function questionAboutLosses(
  client: Client,
  before: Delegation,
  after: DelegationInput,
): Promise<string | undefined> {
  const ended = devicesEndedBy(before, after, await client.allDevicesWithEnrolled());
  if (ended.length === 0) return undefined;
  if (after.issuer !== before.issuer)
    warn(["with a different issuer, all people get new identities, so existing blocks no longer apply."]);
  return `This locks out ${countText(ended.length, "enrolled device")}: ${namesText(ended)}. Continue?`;
}

function setupText(delegation: Delegation, peers: readonly Peer[]): string {
  const pages = delegation.gateways.map(({ peer_id, url }): [string, string] => [
    "page",
    `${url}, on ${gatewayName(peer_id, peers)}`,
  ]);
  return [
    fields([...termsFields(delegation), ...pages]),
    "",
    `Register ${pages.length === 1 ? "this redirect address" : "these redirect addresses"} at the provider:`,
    ...delegation.gateways.map(({ url }) => `  ${url}/callback`),
  ].join("\n");
}

/** @param selectors the selectors from which rules allow connections */
function sayNextSteps({ groups, gateways }: Delegation, selectors: readonly string[]): void {
  const unused = groups.find(({ group }) => !selectors.includes(group));
  if (unused !== undefined)
    say(
      `No rule allows the group ${unused.group} anything yet. To add one: arctic access allow --from ${unused.group} --to NETWORK`,
    );
  say(`Try it with arctic sign-in test. Then send people to ${gateways[0]?.url}`);
}
