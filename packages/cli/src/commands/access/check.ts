import { ApiError } from "@arctic/agent/client";
import { hasPorts, parsePorts, readAddressOrName, readPorts } from "@arctic/core/access";
import * as Args from "@oclif/core/args";
import { EXIT, usageFailure, valueFrom } from "../../host/failure.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";

const required = (description: string) => Args.string({ required: true, ignoreStdin: true, description });

export default class AccessCheck extends ClusterCommand {
  static override summary = "Say whether a connection is allowed, and by which rule.";
  static override description =
    "It asks the rules and sends no packet; arctic trace tries the connection. It also says if a device has expired or is " +
    "not connected. Exit codes: 0 allowed, 1 not allowed.";
  static override examples = [
    "arctic access check 10.2.0.7 10.1.0.5 tcp/22",
    "arctic access check laptop-1 10.1.0.5 icmp",
  ];
  static override args = {
    source: required("Address of the client, or name of a device."),
    destination: required("Address of the server, or name of a device."),
    port: required("Protocol and port, such as tcp/22, udp/53 or icmp."),
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(AccessCheck);
    const source = valueFrom("the source", args.source, readAddressOrName);
    const destination = valueFrom("the destination", args.destination, readAddressOrName);
    if (source.includes(":") !== destination.includes(":"))
      throw usageFailure(`${source} and ${destination} belong to two families.`);
    const port = valueFrom("the port", args.port, readPorts);
    const range = parsePorts(port);
    if (range !== undefined && hasPorts(range.protocol) && range.first !== range.last)
      throw usageFailure(`${port} is more than one port.`, "Name one, such as tcp/443.");
    const { client } = await this.connect(flags);
    const verdict = await client.checkAccess({ source, destination, port }).catch((error: unknown) => {
      // Exit code 1 would mean "not allowed".
      throw error instanceof ApiError && error.code === "INVALID_REQUEST" ? usageFailure(`${error.message}.`) : error;
    });
    this.print(flags, verdict, (paint) => paint(verdict.is_allowed ? "green" : "red", verdict.reason));
    if (!verdict.is_allowed) process.exitCode = EXIT.general;
  }
}
