import { hostPortReader } from "@arctic/core/readers";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { argReadBy } from "../../oclif/read-flags.ts";
import { openLocalAgent } from "../../session/local-agent.ts";
import { oneLine } from "../../view/table.ts";

export default class PeersDial extends ClusterCommand {
  static override summary = "Tell this host the new address of a peer.";
  static override description =
    "Run it as root on a host that has lost its cluster because a peer's address has changed. It needs no credential, and adds no " +
    "peer: the host at the address must prove that it has joined already.";
  static override examples = ["arctic peers dial 203.0.113.60", "arctic peers dial hq.example.com:8443"];
  static override args = {
    address: argReadBy(
      "the address",
      hostPortReader(8080),
    )({ required: true, ignoreStdin: true, description: "HOST or HOST:PORT of the peer's agent." }),
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(PeersDial);
    const { address } = args;
    const { client } = await openLocalAgent(flags);
    const member = await client.dialMember({ address });
    this.print(flags, member, () => oneLine(`Reached ${member.name} at ${address}.`));
  }
}
