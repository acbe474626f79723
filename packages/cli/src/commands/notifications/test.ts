import { EXIT } from "../../host/failure.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { clientOfTarget } from "../../session/target.ts";
import { oneLine } from "../../view/table.ts";

export default class NotificationsTest extends ClusterCommand {
  static override summary = "Post a test message to a peer's webhook, and show the receiver's answer.";
  static override description =
    "The webhook is the setting webhook_url of that peer's agent. Exit codes: 0 the receiver accepted the message, 1 it did not.";
  static override examples = ["arctic notifications test", "arctic notifications test --peer hq"];

  async run(): Promise<void> {
    const { flags } = await this.parse(NotificationsTest);
    const client = await clientOfTarget(await this.connect(flags), flags);
    const result = await client.testWebhook();
    const { name, peer_id, is_delivered, reason, answer } = result;
    const outcome = is_delivered
      ? `${name || peer_id} delivered a test message: the receiver answered ${answer?.status}.`
      : `${name || peer_id} could not deliver a test message: ${reason}. Check webhook_url and webhook_format in its agent.yaml.`;
    const lines = answer?.text ? [outcome, `Answer: ${answer.text}`] : [outcome];
    this.print(flags, result, () => lines.map(oneLine).join("\n"));
    if (!is_delivered) process.exitCode = EXIT.general;
  }
}
