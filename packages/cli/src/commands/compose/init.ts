import { commandText } from "@arctic/core/faults";
import { composePath, fileArgs, fileFlag } from "../../flags/compose-flags.ts";
import { writeNew } from "../../host/files.ts";
import { BaseCommand } from "../../oclif/base-command.ts";

export default class ComposeInit extends BaseCommand {
  static override summary = "Create an example compose file.";
  static override description = "It never replaces an existing file.";
  static override examples = ["arctic compose init", "arctic compose init lab.yaml"];
  static override args = fileArgs;
  static override flags = { file: fileFlag };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(ComposeInit);
    const path = composePath(args, flags);
    writeNew(path, TEMPLATE, 0o644, "the compose file");
    this.print(
      flags,
      { file: path },
      () =>
        `Created ${path}. Edit it, then run: ${commandText(["arctic", "compose", "apply", "-f", path, "--save-config"])}`,
    );
  }
}

/** The example file of `compose init`. */
export const TEMPLATE = `# A cluster in one file. Check it with arctic compose validate, apply it with arctic compose apply.
version: v1

# Only for hosts that arctic init and arctic join have not joined yet: the path of a license, relative to this file.
license: license.json

# All hosts that run an agent.
peers:
  - name: alpha
    address: 203.0.113.1:8080
  - name: beta
    address: 203.0.113.2:8080

# The LANs, each behind its gateway.
networks:
  - name: hq
    cidr: 192.168.1.0/24
    peer: alpha
  - name: branch
    cidr: 192.168.2.0/24
    peer: beta
    groups: [ branches ]

# Nothing passes unless a rule allows it.
access:
  - name: web
    from: [ branches ]
    to: [ hq ]
    ports: [ tcp/443, icmp ]
`;
