import { valueOfServer } from "@arctic/client";
import * as Args from "@oclif/core/args";
import { pickNamed } from "../../access/changes.ts";
import { descriptionFlag, descriptionFrom } from "../../access/flags.ts";
import { PolicyCommand } from "../../access/policy-command.ts";
import { dryRunFlags } from "../../access/preview.ts";
import { usageFailure } from "../../host/failure.ts";
import { addressesFrom, aliasesFrom, aliasFlag, serverNameFrom } from "../../names/input.ts";
import { readNamesState, reportResolvers } from "../../names/state.ts";
import { serverText } from "../../names/view.ts";

export default class NamesUpdate extends PolicyCommand {
  static override summary = "Change a named server.";
  static override description =
    "The addresses replace the whole list. Rules and forwarded domains follow them, and the CLI says which access that opens and closes. " +
    "To change a forwarded domain, run arctic names forward again.";
  static override examples = ["arctic names update wiki 10.2.0.10", "arctic names update wiki 10.2.0.10 --dry-run"];
  static override args = {
    name: Args.string({ required: true, ignoreStdin: true, description: "Name of the server." }),
    address: Args.string({ multiple: true, ignoreStdin: true, description: "Its new addresses." }),
  };
  static override flags = {
    alias: aliasFlag,
    description: descriptionFlag,
    ...dryRunFlags,
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(NamesUpdate);
    const fields = {
      ...(args.address?.length ? { addresses: addressesFrom(args.address) } : {}),
      ...aliasesFrom(flags.alias),
      ...descriptionFrom(flags.description),
    };
    if (Object.keys(fields).length === 0)
      throw usageFailure("there is nothing to change.", "Add the new addresses, or --description.");
    const { client } = await this.connect(flags);
    const state = await readNamesState(client);
    const before = pickNamed("server", state.servers, serverNameFrom(args.name, state.clusterDomain.domain));
    const { name, etag } = before;
    const value = { ...valueOfServer(before), ...fields };
    if (!(await this.mayChange(client, [{ type: "server", name, value }], flags))) return;
    await this.watchDeviceFiles(client, state.devices);
    const server = await client.ifMatch(etag).putServer(name, value);
    this.print(flags, server, () => `${serverText(server)}.`);
    await reportResolvers(client, state);
  }
}
