import { type Millis, type RecordKey, rfc3339FromMs } from "@arctic/core";
import type { DataplaneStatus } from "../../network/dataplane-sync.ts";
import type { LocalPeer } from "../../peer/local-peer.ts";
import type { Check, Readiness } from "../schema/health.ts";
import { type ApiContext, type Handlers, reply } from "./context.ts";

export const healthHandlers: Pick<Handlers, "getLive" | "getReady"> = {
  getLive: ({ context }) => reply({ status: "ok" as const, timestamp: rfc3339FromMs(context.clock.now()) }),
  getReady: ({ context }) => {
    const peer = context.peer();
    const checks = peer === undefined ? [NOT_BOOTSTRAPPED] : checksOf(peer, context);
    const isReady = checks.every((check) => check.status !== "failing");
    const body: Readiness = {
      status: isReady ? "ready" : "not_ready",
      timestamp: rfc3339FromMs(context.clock.now()),
      checks,
    };
    return isReady ? reply(body) : { type: "reply", status: 503, body };
  },
};

const NOT_BOOTSTRAPPED: Check = {
  name: "bootstrap",
  status: "failing",
  reason: "this host is not bootstrapped yet: run arctic bootstrap",
};

/** The readiness checks of a peer. */
export function checksOf(peer: LocalPeer, context: ApiContext): Check[] {
  const now = context.clock.now();
  return [
    { name: "bootstrap", status: "ok" },
    storage(peer, context.gauges.invalidRecords()),
    identity(peer),
    license(peer),
    members(peer),
    writes(peer, now),
    clock(peer),
    records(peer),
    dataplane(peer.dataplane.status),
  ];
}

function storage({ storageError }: LocalPeer, invalid: readonly RecordKey[]): Check {
  const name = "storage";
  if (storageError !== undefined) {
    return {
      name,
      status: "failing",
      reason: `writes are refused: ${storageError.message}; the agent accepts them again when the disk does`,
    };
  }
  if (invalid.length === 0) return { name, status: "ok" };
  return {
    name,
    status: "warning",
    reason: `${invalid.length} stored records have no valid signature, such as ${invalid[0]}: the database was changed or is damaged; restore it from a backup`,
  };
}

function identity({ node, duplicateSeenAt, isCloned }: LocalPeer): Check {
  const name = "identity";
  const { standing, ending } = node.cluster;
  if (standing === "left") return { name, status: "failing", reason: "this peer has left its cluster permanently" };
  if (standing === "revoked")
    return { name, status: "failing", reason: `this peer was revoked by ${ending?.by}: ${ending?.reason}` };
  if (standing === "unknown")
    return {
      name,
      status: "failing",
      reason: "no valid decision makes this peer a member any more: add it again",
    };
  if (duplicateSeenAt === undefined || !isCloned) return { name, status: "ok" };
  return {
    name,
    status: "warning",
    reason: `another running host used this peer's key at ${rfc3339FromMs(duplicateSeenAt)}: stop one of them. If that host is not yours, the key was stolen: delete this peer on another one, and bootstrap this host again`,
  };
}

function license({ licenseState, node }: LocalPeer): Check {
  const name = "license";
  const { expires_at } = node.cluster.license;
  switch (licenseState) {
    case "valid":
      return { name, status: "ok" };
    case "warning":
      return { name, status: "warning", reason: `the license expires at ${expires_at}: renew it` };
    case "grace":
      return {
        name,
        status: "warning",
        reason: `the license expired at ${expires_at}: renew it before its grace ends`,
      };
    case "read_only":
      return {
        name,
        status: "warning",
        reason: `the license expired at ${expires_at}: nothing can be changed until it is renewed`,
      };
    case "suspended":
      return {
        name,
        status: "failing",
        reason: `the license expired at ${expires_at}: services are stopped until it is renewed`,
      };
  }
}

function members(peer: LocalPeer): Check {
  const { node } = peer;
  const others = node.peers.list().filter((view) => view.standing === "member");
  const { max_nodes } = node.cluster.license;
  if (others.length + 1 > max_nodes) {
    return {
      name: "peers",
      status: "warning",
      reason: `the cluster has ${others.length + 1} members, and the license allows ${max_nodes}`,
    };
  }
  if (others.length > 0 && others.every((view) => view.link === undefined)) {
    return { name: "peers", status: "warning", reason: "there is no link to any other member at the moment" };
  }
  const away = others
    .filter((view) => view.reachability === "unreachable")
    .map(({ peerId }) => peer.nameOf(peerId) || peerId);
  if (away.length === 0) return { name: "peers", status: "ok" };
  return { name: "peers", status: "warning", reason: `not reachable from here: ${away.join(", ")}` };
}

/** After a start, a peer first gets its own records back from its neighbours. */
function writes({ node }: LocalPeer, now: Millis): Check {
  const { writesFrom } = node.cluster;
  if (now >= writesFrom) return { name: "writes", status: "ok" };
  return {
    name: "writes",
    status: "warning",
    reason: `just started: writes wait for an answer from a neighbour, until ${rfc3339FromMs(writesFrom)} at most`,
  };
}

const SKEW_NOTABLE_MS = 60_000;

/** If this host's clock differs from most neighbours, it is wrong. If it differs from a few, theirs are. */
function clock({ node }: LocalPeer): Check {
  const name = "clock";
  const skews = node.peers.list().flatMap(({ peerId, skewMs }) => (skewMs === undefined ? [] : [{ peerId, skewMs }]));
  const off = skews.filter(({ skewMs }) => Math.abs(skewMs) > SKEW_NOTABLE_MS);
  const { clockSkewMs } = node.cluster;
  if (off.length === 0 && clockSkewMs === undefined) return { name, status: "ok" };
  if (off.length === 0)
    return {
      name,
      status: "warning",
      reason: `this host's clock has fallen back (${minutes(-(clockSkewMs ?? 0))}): check it, and use NTP`,
    };
  const list = off.map(({ peerId, skewMs }) => `${peerId} by ${minutes(skewMs)}`).join(", ");
  if (off.length * 2 <= skews.length)
    return { name, status: "warning", reason: `the clocks of these peers differ from ours: ${list}: set them` };
  return {
    name,
    status: "warning",
    reason: `this host's clock differs from most neighbours (${list}): set it, and use NTP`,
  };
}

function minutes(skewMs: number): string {
  return `${skewMs < 0 ? "-" : "+"}${Math.round(Math.abs(skewMs) / 60_000)} min`;
}

/** Faults of other hosts that show in the signed records. */
function records({ node }: LocalPeer): Check {
  const name = "records";
  const { equivocations, otherLicenseHashes } = node.cluster;
  const reasons = [
    ...(equivocations.count === 0
      ? []
      : [
          `an owner signed two different contents with the same version, ${equivocations.count} times: was a host cloned, or an old disk started while the new one ran?`,
        ]),
    ...(otherLicenseHashes.length === 0
      ? []
      : [`linked peers use ${otherLicenseHashes.length} other licenses of this customer`]),
  ];
  return reasons.length === 0 ? { name, status: "ok" } : { name, status: "warning", reason: reasons.join("; ") };
}

function dataplane(dataplane: DataplaneStatus): Check {
  const name = "dataplane";
  if (dataplane.type === "absent") return { name, status: "warning", reason: dataplane.reason };
  if (dataplane.refusal !== undefined) return { name, status: "warning", reason: dataplane.refusal };
  return { name, status: "ok" };
}
