import { Help } from "@oclif/core/help";

type Task = readonly [command: string, purpose: string];

/** The everyday commands, by what the administrator wants to do. With its head and foot, the list fits in 30 lines of 80 columns. */
const TASKS: Readonly<Record<string, readonly Task[]>> = {
  "CONNECT SITES": [
    ["init", "Create a cluster on the first gateway"],
    ["peers invite", "Print a ticket for the next site"],
    ["join", "Add this host to the cluster, with a ticket"],
    ["networks add|list", "Add a LAN behind a gateway"],
  ],
  "DECIDE WHO REACHES WHAT": [
    ["access allow|list|delete", "Manage the rules"],
    ["access check|matrix", "Ask if a connection is allowed, or who reaches what"],
    ["names add|forward|list", "Name servers, and forward DNS domains"],
  ],
  "CONNECT LAPTOPS AND PEOPLE": [
    ["devices add|list|suspend", "Manage laptops and phones that use WireGuard"],
    ["sign-in setup", "Let people enrol their own devices"],
    ["people list|block", "See who has signed in, and lock a person out"],
  ],
  "MONITOR AND TROUBLESHOOT": [
    ["status, doctor", "Show what is wrong, and what to do about it"],
    ["trace", "Test a connection hop by hop"],
    ["top, flows", "Show the traffic, now and earlier"],
    ["history, rollback", "Show the changes, and undo them"],
    ["dashboard", "Open all this in a browser"],
  ],
};

const HEAD = "USAGE  arctic COMMAND [ARGUMENTS] [FLAGS]";
const FOOT = "arctic COMMAND --help explains a command. arctic help --all lists the rest.";
const COMMAND_COLUMNS = 26;

/** Shows the everyday tasks as the top-level help, and all topics and commands with `--all`. */
export default class ArcticHelp extends Help {
  override async showHelp(argv: string[]): Promise<void> {
    const words = argv.filter((word) => word !== "--all");
    const isRoot = words.every((word) => word.startsWith("-"));
    if (isRoot && words.length < argv.length) return this.#showAll();
    return super.showHelp(words);
  }

  protected override async showRootHelp(): Promise<void> {
    const sections = Object.entries(TASKS).map(([title, tasks]) =>
      [title, ...tasks.map(([command, purpose]) => `  ${command.padEnd(COMMAND_COLUMNS)}${purpose}`)].join("\n"),
    );
    this.log([HEAD, ...sections, FOOT].join("\n\n"));
  }

  #showAll(): void {
    const rows = this.sortedCommands
      .filter(({ id, hiddenAliases }) => !hiddenAliases.includes(id))
      .map((command) => [command.id.replace(":", " "), this.summary(command)]);
    const topics = this.sortedTopics.filter(({ name }) => !name.includes(":"));
    const commands = this.section("COMMANDS", this.renderList(rows, { indentation: 2, spacer: "\n" }));
    this.log([this.formatRoot(), this.formatTopics(topics), commands].join("\n\n"));
  }
}
