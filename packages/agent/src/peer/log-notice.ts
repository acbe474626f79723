import { type Notice, recordKey } from "@arctic/core";
import type { Log } from "../base/host/log.ts";

/** Logs a notice from core if it is of interest to operators. */
export function logNotice(log: Log, notice: Notice): void {
  switch (notice.type) {
    case "peer_linked": {
      const fields = { peer_id: notice.peer, direction: notice.direction };
      // Warn the host's owner, because an unknown peer has just become a member.
      if (notice.isFirstContact) log.warn("gossip.first_contact", fields);
      log.info("gossip.peer_linked", fields);
      return;
    }
    case "peer_unlinked":
      log.info("gossip.peer_unlinked", { peer_id: notice.peer, reason: notice.reason });
      return;
    case "peer_unreachable":
      log.warn("gossip.peer_unreachable", { peer_id: notice.peer, address: notice.address, reason: notice.reason });
      return;
    case "peer_reachability":
      log.info("gossip.peer_reachability", {
        peer_id: notice.peer,
        reachable: notice.isReachable,
        reported_by: notice.reportedBy,
      });
      return;
    case "peer_ended":
      log.warn("cluster.peer_ended", {
        affects: "gossip",
        peer_id: notice.peer,
        how: notice.how,
        by: notice.ending?.by,
        reason: notice.ending?.reason,
      });
      return;
    case "joined":
      log.info("cluster.joined", { peer_id: notice.peer, address: notice.address });
      return;
    case "join_failed":
      log.warn("cluster.join_failed", {
        affects: "gossip",
        address: notice.address,
        code: notice.rejection.code,
        reason: notice.rejection.message,
      });
      return;
    case "applied":
      log.debug("registry.applied", {
        records: notice.records.length,
        dropped: notice.dropped.length,
        peer_id: notice.from,
      });
      return;
    case "refused": {
      const { code, message } = notice.rejection;
      const fields = { peer_id: notice.peer, code, reason: message, count: notice.count };
      // This is normal: a new peer's records can arrive before its admission. This peer then requests the missing
      // records.
      if (code === "record_owner_unknown") log.debug("gossip.refused", fields);
      else log.warn("gossip.refused", fields);
      return;
    }
    case "equivocation":
      log.error("registry.equivocation", { affects: "gossip", key: notice.key });
      return;
    case "cluster_changed":
      log.warn("cluster.id_changed", { cluster_id: notice.clusterId });
      return;
    case "license_changed":
      log.info("license.changed", { license_id: notice.license.license_id, expires_at: notice.license.expires_at });
      return;
    case "license_state":
      log.warn("license.state_changed", { state: notice.state, before: notice.before });
      return;
    case "duplicate_identity":
      log.error("identity.duplicate", {
        affects: "gossip",
        reason:
          "another running host uses this peer's key: stop one of the two, or delete this peer if its key was stolen",
        reported_by: notice.reportedBy,
        record: notice.record === undefined ? undefined : recordKey(notice.record),
      });
      return;
    case "clock_skew":
      if (notice.skewMs === undefined) log.info("clock.agrees");
      else
        log.warn("clock.disagrees", {
          affects: "gossip",
          behind_seconds: Math.round(notice.skewMs / 1000),
          reason: "set this host's clock, and use NTP",
        });
      return;
    case "too_many_absent":
      log.warn("gossip.too_many_absent", {
        reason: `over ${notice.most} members are absent, so branches cannot tell which others are up: delete the peers that are gone for good`,
      });
      return;
    case "called":
      log.debug("relay.called", { peer_id: notice.peer });
      return;
    case "answered":
    case "call_failed":
      log.debug(`relay.${notice.type}`, { peer_id: notice.peer });
      return;
  }
}
