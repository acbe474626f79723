/** Faults that an agent finds on its own host. In the sentences, "it" refers to that host. */

import { FIREWALL_FAULTS } from "./firewall.ts";
import { framed } from "./frame.ts";
import { advice, onItsHost } from "./remedy.ts";
import type { Facts, FaultTable } from "./table.ts";

const START_DATAPLANE = onItsHost("To start the data plane", "systemctl", "start", "arctic-dataplane");

/** Why an agent has no connection to its data plane. */
export const DATAPLANE_DOWN = {
  starting: () => "the agent has not reached arctic-dataplane yet",
  socket_closed: () => advice("the control socket was closed", START_DATAPLANE),
  unreachable: ({ error }: Facts<"error">) => advice(error, START_DATAPLANE),
};

/** `status` is an HTTP status with its phrase, and `error` is the code of Node's error. */
const POST_FAILED = {
  cancelled: () => "the post was cancelled",
  timed_out: ({ seconds }: Facts<"seconds">) => `the receiver did not answer within ${seconds} seconds`,
  name_unknown: () => "the receiver's name does not resolve",
  no_name_server: () => "no name server answers",
  connection_refused: () => "the receiver refused the connection",
  connection_reset: () => "the receiver closed the connection without an answer",
  no_route: () => "this host has no route to the receiver",
  host_unreachable: () => "the receiver is unreachable",
  certificate_untrusted: ({ error }: Facts<"error">) => `the receiver's certificate is not trusted (${error})`,
  connection_failed: ({ error }: Facts<"error">) => `the connection to the receiver failed (${error})`,
  proxy_failed: ({ error }: Facts<"error">) =>
    `the proxy in HTTPS_PROXY or HTTP_PROXY did not connect to the receiver (${error})`,
  rejected: ({ status }: Facts<"status">) => `the receiver answered ${status}`,
  redirected: ({ status }: Facts<"status">) => `the receiver answered ${status}, and the agent follows no redirects`,
};

export const AGENT_FAULTS = {
  no_dataplane: () => advice("it runs no data plane", START_DATAPLANE),
  dataplane_down: DATAPLANE_DOWN,
  /** `error` is the data plane's answer on the control socket. */
  plan_refused: ({ error }: Facts<"error">) => error,
  /** A closed port that does no harm, because this host's own dials succeed. */
  port_filtered: FIREWALL_FAULTS.port_closed,
  /** The data plane sends an uplink's `reason` as text. The observation's schema is strict, so it cannot gain facts. */
  uplink_down: ({ reason }: Facts<"uplink" | "state" | "reason">) => reason,
  line_lossy: ({ percent }: Facts<"peer_id" | "percent">) => `loses over ${percent} % of its packets`,
  storage_failed: ({ error }: Facts<"error">) =>
    `writes are refused: ${error}; the agent accepts them again when the disk is writable`,
  storage_damaged: ({ count, example }: Facts<"count" | "example">) =>
    `${count} stored records have no valid signature, such as ${example}: the database was changed or is damaged; restore it from a backup`,
  peer_left: () => "this peer has left its cluster permanently",
  peer_revoked: ({ by, reason }: Facts<"by" | "reason">) => `this peer was revoked by ${by}: ${reason}`,
  peer_not_admitted: () => "this peer no longer has a valid admission to the cluster: add it again",
  peer_cloned: ({ at }: Facts<"at">) =>
    `another running host used this peer's key at ${at}: stop one of them. If that host is not yours, the key was stolen: delete this peer from another peer, and invite this host again`,
  clock_fell_back: ({ by }: Facts<"by">) => `this host's clock has jumped backwards (${by}): check it, and use NTP`,
  clock_wrong: ({ peers }: Facts<"peers">) =>
    `this host's clock differs from most neighbours (${peers}): set it, and use NTP`,
  records_conflict: ({ count }: Facts<"count">) =>
    `an owner signed two different records with the same version, ${count} times: was a host cloned, or started from an old disk while the current one was running?`,
  removals_lost: ({ at }: Facts<"at">) =>
    `it was restored from a backup of ${at}, and cannot know what was deleted or revoked since. It admits no device, traffic or credential until the other members answer. If a member cannot answer, or there is none, work as root on that host: list the backup's access with arctic conflicts dismiss lost-removals --dry-run, remove what must stay out, and then run arctic conflicts dismiss lost-removals`,
  /** One post to the webhook has failed. `webhook_failed` follows if the retry fails too. */
  post_failed: POST_FAILED,
  webhook_failed: framed(POST_FAILED, (_, why) => `its webhook fails: ${why}`),
  /** Stands for the faults that do not fit into the host's gossiped report. */
  reported: ({ omitted }: Facts<"omitted">) => `it has ${omitted} more problems: arctic doctor lists them`,
} satisfies FaultTable;
