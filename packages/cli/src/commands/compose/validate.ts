import { countText } from "@arctic/client/portable";
import { fileWarnings } from "../../compose/checks.ts";
import { composeAt, composePath, fileArgs, fileFlag, readingFlags, sayWarnings } from "../../flags/compose-flags.ts";
import { BaseCommand } from "../../oclif/base-command.ts";

export default class ComposeValidate extends BaseCommand {
  static override summary = "Check a compose file without contacting any agent.";
  static override description =
    "Reports every mistake with its line, column and path in the file. Exits with 3 if there are any.";
  static override examples = ["arctic compose validate cluster.yaml"];
  static override args = fileArgs;
  static override flags = { file: fileFlag, ...readingFlags };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(ComposeValidate);
    const path = composePath(args, flags);
    const compose = await composeAt(path, flags);
    const { peers, services } = compose;
    const warnings = fileWarnings(compose);
    sayWarnings(warnings, flags);
    this.print(
      flags,
      { file: path, valid: true, peers: peers.length, services: services.length, warnings },
      () => `${path} is valid: ${countText(peers.length, "peer")}, ${countText(services.length, "service")}.`,
    );
  }
}
