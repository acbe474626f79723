import { isDeepStrictEqual } from "node:util";
import { valueOfServer } from "@arctic/client";
import * as Args from "@oclif/core/args";
import { descriptionFlag, descriptionFrom } from "../../access/flags.ts";
import { PolicyCommand } from "../../access/policy-command.ts";
import { dryRunFlags } from "../../access/preview.ts";
import { EXIT, Failure } from "../../host/failure.ts";
import { addressesFrom, aliasesFrom, aliasFlag, serverNameFrom } from "../../names/input.ts";
import { readNamesState, reportResolvers } from "../../names/state.ts";
import { serverText } from "../../names/view.ts";

export default class NamesAdd extends PolicyCommand {
  static override summary = "Give a server a name.";
  static override description =
    "Every gateway answers for the name under the cluster domain, and rules accept it. The name itself allows nothing. " +
    "In a network with --as, give the mapped addresses.";
  static override examples = ["arctic names add wiki 10.1.0.10", "arctic names add files 10.1.0.11 fd00:1::11"];
  static override args = {
    name: Args.string({ required: true, ignoreStdin: true, description: "Name of the server, such as wiki." }),
    address: Args.string({
      required: true,
      multiple: true,
      ignoreStdin: true,
      description: "Its IPv4 or IPv6 addresses, inside networks.",
    }),
  };
  static override flags = { alias: aliasFlag, description: descriptionFlag, ...dryRunFlags };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(NamesAdd);
    const input = {
      addresses: addressesFrom(args.address),
      ...aliasesFrom(flags.alias),
      ...descriptionFrom(flags.description),
    };
    const { client } = await this.connect(flags);
    const state = await readNamesState(client);
    const name = serverNameFrom(args.name, state.clusterDomain.domain);
    const before = state.servers.find((one) => one.name === name);
    if (before !== undefined && !isDeepStrictEqual(before.addresses.toSorted(), input.addresses.toSorted()))
      throw new Failure(EXIT.general, "ALREADY_EXISTS", `the server ${name} exists already: ${serverText(before)}.`, {
        next: `Choose another name, or change it with arctic names update ${name} ADDRESS.`,
      });
    const value = { ...(before && valueOfServer(before)), ...input };
    if (!(await this.mayChange(client, [{ type: "server", name, value }], flags))) return;
    await this.watchDeviceFiles(client, state.devices);
    const writer = before === undefined ? client.ifNew() : client.ifMatch(before.etag);
    const server = await writer.putServer(name, value);
    this.print(flags, server, () => `${serverText(server)}.`);
    await reportResolvers(client, state);
  }
}
