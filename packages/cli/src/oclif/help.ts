import { Help } from "@oclif/core/help";

/** The everyday commands, in the order in which an operator first needs them. */
const DAILY = [
  "init",
  "peers:invite",
  "join",
  "networks:add",
  "devices:add",
  "access:allow",
  "status",
  "trace",
  "doctor",
  "history",
  "rollback",
  "dashboard",
];

/** Lists the everyday commands first in the top-level help. */
export default class ArcticHelp extends Help {
  protected override async showRootHelp(): Promise<void> {
    const daily = DAILY.flatMap((id) => this.config.findCommand(id) ?? []);
    const topics = this.sortedTopics.filter(({ name }) => !name.includes(":"));
    const others = this.sortedCommands.filter(({ id }) => /^\w+$/.test(id) && !DAILY.includes(id));
    const list = (commands: typeof daily): string => {
      const rows = commands.map((command) => [command.id.replace(":", " "), this.summary(command)]);
      return this.renderList(rows, { indentation: 2, spacer: "\n" });
    };
    const sections = [
      this.formatRoot(),
      this.section("DAILY COMMANDS", list(daily)),
      this.formatTopics(topics),
      this.section("OTHER COMMANDS", list(others)),
    ];
    this.log(`${sections.join("\n\n")}\n`);
  }
}
