import { hostname } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import type { ClusterStatus } from "@arctic/client";
import type { SharedTicket } from "@arctic/client/internal";
import { countText, invitedIdentity, type Ticket } from "@arctic/client/portable";
import { FUTURE_PEER } from "@arctic/controlplane";
import { base64urlFromBytes, bytesFromBase64url, mintedAt } from "@arctic/core";
import { hostPortReader } from "@arctic/core/readers";
import { Flags } from "@oclif/core";
import * as Args from "@oclif/core/args";
import { checkSite, siteChange } from "../access/changes.ts";
import { peerNameFlag, siteFlags } from "../access/flags.ts";
import { PolicyCommand } from "../access/policy-command.ts";
import { EXIT, Failure, usageFailure } from "../host/failure.ts";
import { readText } from "../host/files.ts";
import { flagReadBy } from "../oclif/read-flags.ts";
import { type LocalAgent, openLocalAgent, RESET_COMMAND, requireNotRemoved } from "../session/local-agent.ts";
import { isEnded, warnOfNamesakes } from "../session/pick.ts";
import type { SessionFlags } from "../session/session.ts";
import { addJoinedSite, operatorClient } from "../ticket/joined-site.ts";
import { redeem } from "../ticket/redeem.ts";
import { identityFor, redeemShared } from "../ticket/redeem-shared.ts";
import { sharedTicketFrom, ticketFrom } from "../ticket/ticket.ts";
import { say } from "../view/output.ts";

const CONNECT_LIMIT_MS = 20_000;
/** A member behind NAT either dials the new peer within this time or cannot reach it at all. */
const DIALLED_WITHIN_MS = 6_000;
const POLL_MS = 200;
/**
 * The timeout for each address of the inviting host. Some addresses may be reachable only from that host's own site.
 */
const ADDRESS_LIMIT_SECONDS = 8;

export default class Join extends PolicyCommand {
  static override summary = "Add this host to a cluster, with a ticket.";
  static override description =
    "Run it as root on a new host where arctic-agent runs. arctic init and arctic peers invite print tickets. If the command " +
    "is interrupted, run it again: within the hour, the ticket still works on this host. On a host that has joined, the " +
    "command changes nothing. Pass a shared ticket on standard input, because other users can read a command's arguments. " +
    "Only an operator can add a network. So unless the ticket has that network or this host has a credential, --network prints " +
    "the command for an operator, and exits with 6.";
  static override examples = [
    "arctic join arctic1:7Qk… --name site-b",
    "arctic join - --name site-b < ticket",
    "arctic join - --via hq.example.com:8080 < ticket",
  ];
  // A line-wrapped ticket can arrive as several arguments.
  static override strict = false;
  static override args = {
    ticket: Args.string({ required: true, ignoreStdin: true, description: "The ticket, or - to read it from stdin." }),
  };
  static override flags = {
    name: peerNameFlag({ helpValue: "NAME", summary: "Name of the peer. Default: the host name." }),
    via: flagReadBy(hostPortReader(8080))({
      helpValue: "HOST:PORT",
      summary: "With a shared ticket: the peer to ask, instead of those that the ticket names.",
    }),
    ...siteFlags,
    "dry-run": Flags.boolean({
      summary: "Show what --network would do, and leave the ticket unused. Needs a credential.",
      dependsOn: ["network"],
    }),
  };

  async run(): Promise<void> {
    const { args, argv, flags } = await this.parse(Join);
    // Hide the ticket, because other users on this host can read a process's command line.
    process.title = "arctic join";
    const text = args.ticket === "-" ? readText("-", "the ticket") : argv.join(" ");
    const ticket = sharedTicketFrom(text) ?? ticketFrom(text);
    if (isShared(ticket) && args.ticket !== "-")
      say(
        "Warning: process lists and logs show arguments. Pass a shared ticket on standard input: arctic join - < FILE",
      );
    if (!isShared(ticket) && flags.via !== undefined)
      throw usageFailure("--via needs a shared ticket: only the inviting host knows this ticket.", "Leave out --via.");
    checkSite(flags, flags.name);
    const local = await openLocalAgent(flags);
    if (local.identity !== undefined) await requireNotRemoved(local);
    if (flags["dry-run"]) {
      const client = operatorClient(ticket.clusterId, flags);
      const change = await siteChange(client, flags, local.identity?.peer_id ?? FUTURE_PEER, flags.name ?? hostname());
      if (change !== undefined) await this.mayChange(client, [change], flags);
      return;
    }
    if (local.identity === undefined) await joinBy(ticket, local, flags);
    else if (local.identity.cluster_id !== ticket.clusterId) throw memberElsewhere(local.identity.cluster_id);
    const status = await connectedStatus(local);
    const named = status.peers.filter((peer) => !isEnded(peer)).map(({ peer_id, name }) => ({ id: peer_id, name }));
    for (const self of named.filter(({ id }) => id === status.peer_id)) warnOfNamesakes("peer", self, named);
    this.print(flags, status, () => joinedText(status, local.identity !== undefined));
    await addJoinedSite(local, status, flags, (client, change) => this.mayChange(client, [change], flags));
  }
}

type JoinFlags = Pick<SessionFlags, "timeout"> & {
  readonly name?: string | undefined;
  readonly via?: string | undefined;
};

function isShared(ticket: Ticket | SharedTicket): ticket is SharedTicket {
  return "id" in ticket;
}

async function joinBy(ticket: Ticket | SharedTicket, local: LocalAgent, flags: JoinFlags): Promise<void> {
  const { name, via, timeout = ADDRESS_LIMIT_SECONDS } = flags;
  if (isShared(ticket)) {
    const identity = identityFor(ticket, local.hostKey);
    const addresses = via === undefined ? ticket.addresses : [via];
    const { redeemed, address } = await redeemShared({ ...ticket, addresses }, identity, timeout * 1000);
    await local.client.join({ ...redeemed, secret_key: base64urlFromBytes(identity.secretKey), address, name });
    return;
  }
  const { redeemed, address } = await redeem(ticket, local.hostKey, timeout * 1000);
  const { key_half, peer_id, ...rest } = redeemed;
  const half = bytesFromBase64url(key_half) ?? new Uint8Array();
  const { secretKey } = invitedIdentity(ticket.secret, half, mintedAt(peer_id));
  await local.client.join({ ...rest, peer_id, secret_key: base64urlFromBytes(secretKey), address, name });
}

function memberElsewhere(clusterId: string): Failure {
  return new Failure(
    EXIT.general,
    "ALREADY_BOOTSTRAPPED",
    `this host is a member of another cluster already: ${clusterId}. Nothing was changed, and the ticket is unused.`,
    {
      next: `To leave that cluster and join this one, delete this host's keys and records, then run the same command again: ${RESET_COMMAND}`,
    },
  );
}

/**
 * Waits until the local agent is connected to every member that is up, or until the timeout. Returns the agent's
 * status.
 */
async function connectedStatus({ client }: LocalAgent): Promise<ClusterStatus> {
  const startedAt = performance.now();
  for (;;) {
    const status = await client.getStatus();
    const awaited = status.peers.filter(({ state, reached_by, unreached_by = [] }) => {
      const isDown = reached_by === 0 && unreached_by.length > 0;
      return (state === "idle" || state === "unreachable") && !isDown;
    });
    const isLinked = status.totals.connected > 0;
    const isLate = performance.now() - startedAt > (isLinked ? DIALLED_WITHIN_MS : CONNECT_LIMIT_MS);
    if ((isLinked && awaited.length === 0) || isLate) return status;
    await sleep(POLL_MS);
  }
}

function joinedText({ peers, peer_id, totals }: ClusterStatus, isRepeated: boolean): string {
  const self = peers.find((peer) => peer.peer_id === peer_id);
  const others = peers.filter((peer) => !peer.is_local && !isEnded(peer));
  const [first] = others;
  const unlinked = others.filter(({ state }) => state !== "connected");
  // Two branches behind NAT never have a link, and exchange their records through the members that reach them.
  const missing = unlinked.filter(({ reached_by = 0 }) => reached_by === 0).map(({ name }) => name);
  const indirect = unlinked.length === 0 ? "" : `, ${unlinked.length} through other members`;
  const connected = missing.length === 0 ? `all connected${indirect}` : `not connected to ${missing.join(", ")}`;
  const verb = isRepeated ? "is a member of" : "joined";
  return `${self?.name} ${verb} ${first?.name}'s cluster: ${countText(totals.members, "peer")}, ${connected}.`;
}
