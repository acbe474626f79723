// Pegasus's timeouts, intervals and delays, read as `TIMERS.name`. Thresholds for a path's round trip are defined next
// to their algorithms. The intervals that depend on a path's state are in base/path-profiles.ts.

// Sessions and their channels.
/** A session ends after this time without a link. */
export const sessionResumeMs = 10 * 60_000;
/** A channel acknowledges small amounts after this delay, so that an idle sender can free its copies. */
export const ackDelayMs = 3000;
/** The acknowledgement of a few bytes waits this long, because it would cost more than the bytes themselves. */
export const fewBytesAckDelayMs = 30_000;
export const delayedWriteMs = 2;
export const measureRoundTripEveryMs = 200;
/** How often a session returns unused credit, and tells the other side which window its path needs. */
export const reviewCreditEveryMs = 2000;
/** A flow's queue holds the bytes that its share of the path carries in this time. */
export const flowQueueMs = 25;
export const sharePeriodMs = 1000;
/** A channel sends padding over at most one new link in this time. */
export const warmUpEveryMs = 10 * 60_000;
/** A flow's window counts against the memory budget for this long after its last credit. */
export const windowBusyMs = 1000;
/** With several uplinks: how soon data is acknowledged, and how often the links are checked. */
export const lineWatchMs = 20;
/**
 * An uplink counts as silent after this time plus three round trips. BBR pauses for almost as long when it measures the
 * path.
 */
export const lineSilentMs = 200;
/**
 * Silent links are not closed for this long after a second uplink joins. The other side learns of that uplink a little
 * later, and acknowledges slowly until then.
 */
export const secondLineGraceMs = 1000;
/** A session without a link ends this long after the peer's worker has left it. */
export const orphanedSessionMs = 10_000;

// Links.
export const dialHandshakeMs = 4000;
export const acceptHandshakeMs = 5000;
/** A peer that does not reply to the preface in this time does not know this host's certificate. */
export const prefaceReplyMs = 4000;
/** How long a worker waits for its parent's help with a socket. The link then gets the host's usual buffers. */
export const linkSocketWaitMs = 1000;
/** A link that fails sooner says nothing about its path. */
export const linkSettledMs = 5000;
/** The longest silence before a keepalive on a link that only has to keep its mapping in NATs. */
export const natKeepAliveLongestMs = 240_000;
/** The silence before a keepalive at the accepting end, which only has to notice eventually that the link is gone. */
export const acceptedKeepAliveMs = 900_000;
/** The time between unanswered keepalives. */
export const keepAliveRetryMs = 1000;
export const slowKeepAliveRetryMs = 4000;
/**
 * If a link has written nothing for this long, its TCP user timeout is cleared, and only keepalives detect a failure.
 */
export const linkRestMs = 2000;
/** TCP closes a link if the other side acknowledges nothing for this long. Its channel continues over the next link. */
export const linkUserTimeoutMs = 8000;
export const adaptLinkEveryMs = 10;
/** Bulk data yields to interactive traffic for this long after the parent has asked for it. */
export const yieldForMs = 3000;
export const pollFlightEveryMs = 4;
export const idleLinksMs = 60_000;
export const closingLinksPollMs = 500;

// Dials, and their exponential backoff.
/** The delay between attempts that RFC 8305 recommends. */
export const nextAddressMs = 250;
/** The link port gets this head start, because a link through the agent is slower. */
export const sharedPortAfterMs = 600;
export const redialFirstMs = 200;
/** The longest delay while flows wait for a link. */
export const redialUrgentMs = 1000;
/** How soon a sleeping link is dialled when a flow waits for it. */
export const redialWakeMs = 100;
export const dialBetterLinkEveryMs = 20_000;
/** A reverse dial waits this long, because the peer's own dial usually succeeds sooner. */
export const reverseDialFirstMs = 300;
export const reverseDialLongestMs = 30_000;
/** The longest interval between the reverse links that are dialled to find the peer's other workers. */
export const reverseOfferLongestMs = 1000;
/** An unused reverse link that lasts this long is in reserve. A peer that declines a link closes it at once. */
export const reverseReserveMs = 4000;
/** A peer that only reverse links have reached is not dialled until a link has been missing for this long. */
export const reverseAwaitedMs = 5000;
/** A peer that has closed its idle links gets no reverse links for this long, because it has shown that it can dial. */
export const reverseRestMs = 60 * 60_000;

// Relays and NAT traversal.
/** The peer's own addresses get this head start before a dial over a relay. */
export const relayAfterMs = 700;
export const relayLinkWaitMs = 5000;
export const relayListenAgainMs = 1000;
/** A relay waits this long for the other peer, which may still be dialling it. */
export const relayTargetWaitMs = 4000;
export const packetLinkWaitMs = 5000;
/** How long a hole punch waits for the relays' STUN answers. */
export const stunGatherMs = 300;
export const stunAnswerMs = 3000;
export const punchAskEveryMs = 100;
export const punchOfferFirstMs = 5000;
export const punchRenewEveryMs = 1000;
export const punchProvenMs = 5000;
/** Limits a peer's requests to punch, so that it cannot make this host flood the addresses that it names. */
export const punchStartEveryMs = 1000;
export const udpBindRetryMs = 500;

// Failover between exits.
export const exitWatchEveryMs = 100;
export const exitSilentMs = 700;
/** An exit that was silent must answer for this long before the exit gets new flows again. */
export const exitSteadyMs = 3000;
/** Open flows survive a shorter silence of their exit, even if new flows use another exit. */
export const exitDownGraceMs = 10_000;
/** The interval at which a resting exit is asked which of its networks it reaches. */
export const restingExitPingEveryMs = 110_000;
/** How long a recovered exit may take to answer a PING. */
export const exitPingMs = 1000;

// Connections of clients and servers.
/** If no link is up after this time, a new connection tries the next exit, or is refused if the failure is known. */
export const clientLinkWaitMs = 5000;
/** A client that has waited this long for a link may have given up. */
export const clientDoubtMs = 1000;
/** If a new client has heard nothing from the exit for this time plus three round trips, the path gets a PING. */
export const clientPatienceMs = 500;
/** The pause before accepting again if the worker had no free descriptor. */
export const acceptRetryMs = 100;
export const serverConnectMs = 10_000;
/** How long the client may take to answer once the exit has connected. */
export const clientAnswerMs = 5000;
/**
 * A client that gives up sends no reset, but stops retransmitting its SYN. The pause before a retransmission is at most
 * the age of the attempt plus the initial timeout, which is 3 s on older systems (RFC 6298).
 */
export const synRepeatMs = 3500;
/** Shares are reviewed this often, because the kernel forgets after a few seconds that a client exceeds its share. */
export const reviewSharesEveryMs = 1000;
/** The longest interval at which an ending connection checks whether its last bytes are acknowledged. */
export const deliveryPollLongestMs = 250;
/** A client that is still sending gets this long to read the last bytes, because its next write fails after the reset. */
export const lastBytesReadMs = 100;
/** How long a new connection waits for an earlier end that its server delays, and for an end that the path delays. */
export const orderWaitMs = 500;
export const orderWaitLongestMs = 10_000;
/** How long the entry remembers that a client has abandoned a handshake with a server. */
export const abandonedHandshakeMemoryMs = 24 * 60 * 60_000;
export const hostAddressesCacheMs = 1000;
export const loopMemoryMs = 10_000;

// Evidence that a client, a server or a path is alive.
export const evidenceRenewMs = 200;
export const endpointRoundMs = 1000;
/** The shortest and the longest time between the checks of an idle connection. Rounds run a little late. */
export const endpointProbeMs = 2900;
export const endpointProbeLongestMs = 60_000;
/** The other gateway is asked to check its endpoint this long before the own endpoint's next keepalive. */
export const checkLeadMs = 6000;
/** If the time of that keepalive is uncertain, the check is repeated, so that it is never older than this. */
export const checkValidMs = 10_000;
/** An endpoint or a path is silent if it has not answered for this time plus three round trips. */
export const silenceMs = 1800;
export const halfOpenBatchMs = 100;
/** The ACKs for half-open connections are repeated, because after a reboot the LAN may come up later than the link. */
export const halfOpenAttemptsAtMs = [0, 2000, 8000, 30_000] as const;

// Workers.
export const workerStartMs = 60_000;
export const workerAnswerMs = 10_000;
export const workerRestartFirstMs = 100;
export const workerRestartLongestMs = 5000;
export const workerSteadyMs = 10_000;
export const workerStopGraceMs = 2000;
export const workerCountsEveryMs = 1000;
export const reportUseEveryMs = 100;
/** The interval of a worker's reports after `workerIdleMs` without a flow. */
export const idleReportEveryMs = 500;
export const workerIdleMs = 30_000;
export const shareRatesEveryMs = 100;
/** How long a worker without a parent waits for the next data plane. */
export const successorWaitMs = 30_000;
export const drainPollMs = 20;
/** A retired worker ends after this time without a flow. Peers may open flows until they know that it is retired. */
export const retiredIdleMs = 5000;
export const retiredPollMs = 250;
