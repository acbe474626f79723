import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { NO_DELEGATION, peopleTable } from "../../sign-in/view.ts";

export default class PeopleList extends ClusterCommand {
  static override summary = "List the people who have signed in or are blocked, with their leases and devices.";
  static override examples = ["arctic people list"];

  async run(): Promise<void> {
    const { flags } = await this.parse(PeopleList);
    const { client } = await this.connect(flags);
    const { delegation } = await client.getSignIn();
    const [all, peers] = await Promise.all([client.allPeople(), client.allPeers()]);
    const people = all.sort((a, b) => a.name.localeCompare(b.name));
    this.print(flags, { people }, () => {
      if (people.length > 0) return peopleTable(people, peers, Date.now());
      return delegation ? `Nobody has signed in yet. The page is at ${delegation.gateways[0]?.url}` : NO_DELEGATION;
    });
  }
}
