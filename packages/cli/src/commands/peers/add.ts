import { ApiError, type FoundPeer } from "@arctic/client";
import { hostPortReader } from "@arctic/core/readers";
import * as Flags from "@oclif/core/flags";
import { clusterAt } from "../../config/config.ts";
import { confirm } from "../../host/prompt.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { argReadBy } from "../../oclif/read-flags.ts";
import { isEnded, warnOfNamesakes } from "../../session/pick.ts";
import { savePeers } from "../../session/update-config.ts";
import { openEmptyHost } from "../../ticket/open-empty-host.ts";
import { say } from "../../view/output.ts";
import { peerFields } from "../../view/peers.ts";

export default class PeersAdd extends ClusterCommand {
  static override summary = "Add a host that was bootstrapped for this cluster.";
  static override description =
    "If this configuration has the credential from the host's bootstrap, and the host is empty, nothing else is needed. Otherwise " +
    "bootstrap the host with --accept-key, or open it with arctic bootstrap --reopen. It then belongs to this cluster only, and the " +
    "credential from its bootstrap loses access. If this configuration has the host's key, it must match. Otherwise the CLI " +
    "shows the key and asks for a confirmation. For a new host, arctic peers invite is simpler.";
  static override examples = [
    "arctic peers add 10.0.0.2:8080 --name beta",
    "arctic peers add [fd00::2]:8080 --expect-key KEY",
  ];
  static override args = {
    address: argReadBy(
      "the address",
      hostPortReader(8080),
    )({ required: true, ignoreStdin: true, description: "Address of the agent, as HOST:PORT." }),
  };
  static override flags = {
    name: Flags.string({ helpValue: "NAME", summary: "New name of the peer." }),
    "expect-key": Flags.string({ helpValue: "KEY", summary: "Public key that the host must have." }),
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(PeersAdd);
    const { address } = args;
    const session = await this.connect(flags);
    const expected = flags["expect-key"] ?? clusterAt(session.config, address)?.peer.public_key;
    const wanted = { address, name: flags.name, expect_key: expected };
    const add = () =>
      session.client.addPeer(wanted, async (found) => {
        if (expected === undefined) await confirmKey(found, address, flags);
      });
    const peer = await add().catch(async (error: unknown) => {
      const isRefused = error instanceof ApiError && error.code === "HANDSHAKE_FAILED";
      if (isRefused && (await openEmptyHost(session, flags, address))) return add();
      throw error;
    });
    const peers = await session.client.allPeers();
    savePeers(session, peers);
    warnOfNamesakes(
      "peer",
      peer,
      peers.filter((other) => !isEnded(other)),
    );
    this.print(flags, peer, () => peerFields(peer, Date.now()));
  }
}

/** Throws a Failure unless the operator confirms that the key is the host's. */
async function confirmKey(found: FoundPeer, address: string, flags: { readonly yes: boolean }): Promise<void> {
  say(`The peer at ${address} is ${found.peer_id}, with the public key ${found.public_key}`);
  say(`To compare, run this on that host: arctic cluster identity --url https://${address}`);
  const next = `Compare the key, then run: arctic peers add ${address} --expect-key ${found.public_key}`;
  await confirm("Is this the key of the host, and should it join the cluster?", flags, next);
}
