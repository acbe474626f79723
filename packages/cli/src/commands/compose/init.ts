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
      () => `Created ${path}. Edit it, then run: arctic compose apply -f ${path} --save-config`,
    );
  }
}

/** The example file of `compose init`. */
export const TEMPLATE = `# A cluster in one file. Check it with arctic compose validate, apply it with arctic compose apply.
version: v1

# Path of the license, relative to this file. To create one: arctic license keygen, then arctic license issue.
license: license.json

# All hosts that run an agent. The first one creates the cluster.
peers:
  - name: alpha
    address: 10.0.0.1:8080
  - name: beta
    address: 10.0.0.2:8080

services:
  # Carries traffic for beta's LAN from alpha to beta.
  - name: beta-lan
    source_peer: alpha
    target_peer: beta
    routes:
      - priority: 0
        dest_cidr: 192.168.2.0/24
  # A service with its own address in alpha's LAN. The destination sees the client's address.
  # - name: web
  #   source_peer: alpha
  #   target_peer: beta
  #   fully_transparent: true
  #   interface:
  #     enabled: true
  #     ipv4: 10.0.0.9/24
  #   qos:
  #     bandwidth_limit_mbps: 100
`;
