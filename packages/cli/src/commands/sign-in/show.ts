import type { Peer, SignInGateway } from "@arctic/client";
import { countText } from "@arctic/client/portable";
import { askMembers } from "../../diagnosis/ask-members.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { gatewayName, NO_DELEGATION, termsFields } from "../../sign-in/view.ts";
import { fields } from "../../view/table.ts";

interface Gateway {
  readonly peer_id: Peer["id"];
  readonly url: string;
  readonly redirect_url: string;
  readonly state: SignInGateway | undefined;
  /** Why `state` is absent. */
  readonly reason: string | undefined;
}

export default class SignInShow extends ClusterCommand {
  static override summary = "Show the sign-in settings, and the state of each gateway.";
  static override examples = ["arctic sign-in show"];

  async run(): Promise<void> {
    const { flags } = await this.parse(SignInShow);
    const { client } = await this.connect(flags);
    const [signIn, peers] = await Promise.all([client.getSignIn(), client.allPeers()]);
    const { delegation, people_count, device_count } = signIn;
    if (delegation === undefined) return this.print(flags, signIn, () => NO_DELEGATION);
    const listed = peers.filter(({ id }) => delegation.gateways.some(({ peer_id }) => peer_id === id));
    const answers = await askMembers(client, listed, (member) => member.getSignInGateway());
    const gateways = delegation.gateways.map(({ peer_id, url }): Gateway => {
      const answer = answers.find(({ peer }) => peer.id === peer_id);
      const gone = `it is not a member. Take it out with arctic sign-in setup --remove-peer ${peer_id}`;
      const reason = answer === undefined ? gone : answer.type === "silent" ? answer.reason : undefined;
      const state = answer?.type === "answer" ? answer.value : undefined;
      return { peer_id, url, redirect_url: `${url}/callback`, state, reason };
    });
    const counts = `${people_count}, with ${countText(device_count, "device")}`;
    this.print(flags, { ...signIn, gateways }, () =>
      [
        fields([...termsFields(delegation), ["people", counts]]),
        ...gateways.map((one) => gatewayText(one, peers)),
      ].join("\n\n"),
    );
  }
}

const PROVIDER_TEXTS: Readonly<Record<string, string>> = { unknown: "not asked yet" };

function gatewayText({ peer_id, url, redirect_url, state, reason }: Gateway, peers: readonly Peer[]): string {
  const withoutSecret = "none. Unless the client is public: arctic sign-in setup --client-secret-file FILE";
  return fields([
    ["gateway", gatewayName(peer_id, peers)],
    ["page", url],
    ["redirect address", redirect_url],
    ["listens on port", state && String(state.port ?? "none")],
    ["client secret", state && (state.has_secret ? "stored" : withoutSecret)],
    ["provider", state && (PROVIDER_TEXTS[state.provider] ?? state.provider)],
    ["state", reason && `unknown: ${reason}`],
    ["problem", state?.is_delegated === false ? "the delegation has not arrived there yet" : undefined],
    ...(state?.problems ?? []).map((text): [string, string] => ["problem", text]),
  ]);
}
