import { PolicyCommand } from "../../access/policy-command.ts";
import { dryRunFlags } from "../../access/preview.ts";
import { EXIT, Failure } from "../../host/failure.ts";
import { personArg, pickPerson } from "../../sign-in/pick-person.ts";
import { personText } from "../../sign-in/view.ts";
import { oneLine } from "../../view/table.ts";

export default class PeopleUnblock extends PolicyCommand {
  static override summary = "End a person's block.";
  static override description =
    "The person's devices work again with their present files. If the lease has ended, the person must sign in first.";
  static override examples = ["arctic people unblock 'Anna Berg'"];
  static override args = { person: personArg };
  static override flags = dryRunFlags;

  async run(): Promise<void> {
    const { args, flags } = await this.parse(PeopleUnblock);
    const { client } = await this.connect(flags);
    const person = pickPerson(await client.allPeople(), args.person);
    if (person.block === undefined)
      throw new Failure(EXIT.general, "NOT_FOUND", oneLine(`${personText(person)} is not blocked.`));
    if (!(await this.mayChange(client, [{ type: "block", name: person.id, value: null }], flags))) return;
    await client.unblockPerson(person.id);
    this.print(flags, { unblocked: person.id, name: person.name }, () => oneLine(`Unblocked ${personText(person)}.`));
  }
}
