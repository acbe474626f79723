import { countText } from "@arctic/client/portable";
import { isPersonId } from "@arctic/core/internal";
import { descriptionFlag, descriptionFrom } from "../../access/flags.ts";
import { PolicyCommand } from "../../access/policy-command.ts";
import { dryRunFlags } from "../../access/preview.ts";
import { warn } from "../../devices/warnings.ts";
import { awaitRemoval } from "../../session/write-outcome.ts";
import { personArg, pickPerson } from "../../sign-in/pick-person.ts";
import { personText } from "../../sign-in/view.ts";
import { oneLine } from "../../view/table.ts";

export default class PeopleBlock extends PolicyCommand {
  static override summary = "Lock all devices of a person out.";
  static override description =
    "It works from any peer, and a new sign-in does not undo it. To lock out a single device, use arctic devices suspend or delete.";
  static override examples = ["arctic people block 'Anna Berg'", "arctic people block laptop-3f9a1c07.people"];
  static override args = { person: personArg };
  static override flags = { description: descriptionFlag, ...dryRunFlags };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(PeopleBlock);
    const given = descriptionFrom(flags.description);
    const { client } = await this.connect(flags);
    const [people, peers] = await Promise.all([client.allPeople(), client.allPeers()]);
    // This peer may not have heard of a person who has just signed in at another gateway.
    const isUnseen = isPersonId(args.person) && !people.some(({ id }) => id === args.person);
    const unseen = { id: args.person, name: "", leases: [], devices: [], block: undefined };
    const person = isUnseen ? unseen : pickPerson(people, args.person);
    const value = { description: person.block?.description, ...given };
    if (!(await this.mayChange(client, [{ type: "block", name: person.id, value }], flags))) return;
    await awaitRemoval(client.blockPerson(person.id, value));
    if (isUnseen) warn(["nobody with this id has signed in, as far as the answering peer knows."]);
    const down = peers.filter(({ id, is_down }) => is_down && person.leases.some(({ peer_id }) => peer_id === id));
    warn(down.map(({ name }) => `the gateway ${name} is down, and enforces the block only when it receives it.`));
    this.print(flags, { blocked: person.id, name: person.name, devices: person.devices }, () =>
      oneLine(`Blocked ${personText(person)}, and locked out ${countText(person.devices.length, "device")}.`),
    );
  }
}
