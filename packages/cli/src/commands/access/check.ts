import { isIP } from "node:net";
import { ApiError } from "@arctic/client";
import { hasPorts, parsePorts, readAddressOrName, readPorts } from "@arctic/core/access";
import { EXIT, usageFailure } from "../../host/failure.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { argReadBy } from "../../oclif/read-flags.ts";

const required = (description: string) => ({ required: true as const, ignoreStdin: true, description });

export default class AccessCheck extends ClusterCommand {
  static override summary = "Show whether a connection is allowed, and by which rule.";
  static override description =
    "It evaluates the rules and sends no packets; arctic trace tries the connection. It also says if a device has expired or is " +
    "not connected. If a name has several addresses, as a network has, all of them must be allowed. It asks no resolver. Exit codes: 0 allowed or not filtered by Arctic, 1 not allowed.";
  static override examples = [
    "arctic access check 10.2.0.7 10.1.0.5 tcp/22",
    "arctic access check laptop-1 10.1.0.5 icmp",
    "arctic access check laptop-1 wiki https",
    "arctic access check branches hq ssh",
  ];
  static override args = {
    source: argReadBy(
      "the source",
      readAddressOrName,
    )(
      required(
        "Address of the client, a network, a group, a device, a named server, or a name under the cluster's domain.",
      ),
    ),
    destination: argReadBy(
      "the destination",
      readAddressOrName,
    )(required("The server, in the same forms as the client.")),
    port: argReadBy("the port", readPorts)(required("Protocol and port, such as tcp/22, udp/53, https or ping.")),
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(AccessCheck);
    const { source, destination, port } = args;
    if (isIP(source) !== 0 && isIP(destination) !== 0 && isIP(source) !== isIP(destination))
      throw usageFailure(`${source} and ${destination} are in different address families.`);
    const range = parsePorts(port);
    if (range !== undefined && hasPorts(range.protocol) && range.first !== range.last)
      throw usageFailure(`${port} is more than one port.`, "Specify one, such as tcp/443.");
    const { client } = await this.connect(flags);
    const verdict = await client.checkAccess({ source, destination, port }).catch((error: unknown) => {
      // Report a usage error, because exit code 1 would mean "not allowed".
      throw error instanceof ApiError && error.code === "INVALID_REQUEST" ? usageFailure(`${error.message}.`) : error;
    });
    const color = verdict.is_unfiltered ? "yellow" : verdict.is_allowed ? "green" : "red";
    this.print(flags, verdict, (paint) => paint(color, verdict.reason));
    if (!verdict.is_allowed) process.exitCode = EXIT.general;
  }
}
