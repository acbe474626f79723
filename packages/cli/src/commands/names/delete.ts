import { withoutClusterDomain } from "@arctic/core/internal";
import * as Args from "@oclif/core/args";
import { PolicyCommand } from "../../access/policy-command.ts";
import { dryRunFlags } from "../../access/preview.ts";
import { EXIT, Failure } from "../../host/failure.ts";
import { serverNameFrom } from "../../names/input.ts";
import { readNamesState } from "../../names/state.ts";
import { forwardingText } from "../../names/view.ts";
import { awaitRemoval } from "../../session/write-outcome.ts";

export default class NamesDelete extends PolicyCommand {
  static override summary = "Delete a named server, or stop forwarding a domain.";
  static override description =
    "Rules and domains that refer to the server must be changed or deleted first. If a server has the name of a domain, give the server's full name.";
  static override examples = ["arctic names delete wiki --yes", "arctic names delete corp.example --yes"];
  static override args = {
    name: Args.string({ required: true, ignoreStdin: true, description: "Name of the server, or the domain." }),
  };
  static override flags = dryRunFlags;

  async run(): Promise<void> {
    const { args, flags } = await this.parse(NamesDelete);
    const { client } = await this.connect(flags);
    const state = await readNamesState(client);
    const domain = state.domains.find((one) => one.name === withoutClusterDomain(args.name.trim(), ""));
    const name = domain?.name ?? serverNameFrom(args.name, state.clusterDomain.domain);
    const server = state.servers.find((one) => one.name === name);
    const { etag } = domain ?? server ?? {};
    if (etag === undefined)
      throw new Failure(EXIT.general, "NOT_FOUND", `there is no named server or forwarded domain "${name}".`, {
        next: "See arctic names list. The names of devices and gateways end when you delete the device or the peer.",
      });
    const type = domain === undefined ? "server" : "domain";
    const details = domain === undefined ? server?.addresses.join(", ") : `forwarded ${forwardingText(domain)}`;
    const question = `Delete the ${type} ${name} (${details})?`;
    if (!(await this.mayChange(client, [{ type, name, value: null }], flags, { question }))) return;
    await this.watchDeviceFiles(client, state.devices);
    const writer = client.ifMatch(etag);
    await awaitRemoval(domain === undefined ? writer.deleteServer(name) : writer.deleteDomain(name));
    this.print(flags, { deleted: name, type }, () => `Deleted the ${type} ${name}.`);
  }
}
