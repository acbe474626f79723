/**
 * The failures of the matrix: which component fails, and how. endpoint.py has the third dimension, the
 * state of the connection.
 */

import { GATEWAYS, type Gateway } from "@arctic/testkit/sites/sites.ts";

/**
 * - `process-stops`: an application is killed and stays down. On a gateway, the agent and the data plane's main
 *   process are killed, and start again after some seconds.
 * - `all-processes-stop`: the same, but the workers are killed too. A router has no process that could stop.
 * - `power-loss`: nothing answers any more.
 * - `reboot`: nothing answers for some seconds, and the machine returns with a fresh kernel. The WAN just comes back.
 * - `outage`: nothing answers until the applications' timeouts have expired. No machine loses any state.
 * - `address-moves`: a standby takes over the server's address. Other machines get a new address. For the WAN, that is
 *   the public address of the provider's NAT in front of the entry.
 */
const HOWS_BY_WHO = {
  client: ["process-stops", "power-loss", "reboot", "outage", "address-moves"],
  server: ["process-stops", "power-loss", "reboot", "outage", "address-moves"],
  entry: ["process-stops", "all-processes-stop", "power-loss", "reboot", "address-moves"],
  exit: ["process-stops", "all-processes-stop", "power-loss", "reboot", "address-moves"],
  wan: ["power-loss", "reboot", "outage", "address-moves"],
} as const;

export type Who = keyof typeof HOWS_BY_WHO;
export type How = (typeof HOWS_BY_WHO)[Who][number];
type PlainName = { [W in Who]: `${W}/${(typeof HOWS_BY_WHO)[W][number]}` }[Who];
export type FailureName = PlainName | `${PlainName}/after-${Gateway}-upgrade`;

export interface Failure {
  readonly name: FailureName;
  readonly who: Who;
  readonly how: How;
  /** The gateway whose data plane is replaced before the failure, so that a retired worker has the open connections. */
  readonly upgraded?: Gateway;
}

export const FAILURES: readonly Failure[] = (Object.keys(HOWS_BY_WHO) as Who[]).flatMap((who) =>
  HOWS_BY_WHO[who].flatMap((how): Failure[] => {
    const name = `${who}/${how}` as PlainName;
    const afterUpgrades = GATEWAYS.map(
      (upgraded): Failure => ({ name: `${name}/after-${upgraded}-upgrade`, who, how, upgraded }),
    );
    return [{ name, who, how }, ...afterUpgrades];
  }),
);

export const isGateway = (who: Who): who is Gateway => who === "entry" || who === "exit";

/** Whether the failure ends before any timeout of an established connection. */
export function isBrief({ who, how }: Failure): boolean {
  return how === "reboot" || (isGateway(who) && (how === "process-stops" || how === "all-processes-stop"));
}

/**
 * Whether the Pegasus workers on a gateway die and are replaced. Both ends must then learn of the loss,
 * even if they only listen.
 */
export function replacesWorkers({ who, how }: Failure): boolean {
  return isGateway(who) && (how === "reboot" || how === "all-processes-stop");
}

/** Groups the failures that can run in the same sites at the same time. Each failure has its own client and server. */
export function groupsOf(failures: readonly Failure[]): Failure[][] {
  const groupOf = ({ name, who, upgraded }: Failure): string =>
    who === "client" || who === "server" ? `endpoints ${upgraded}` : name;
  return [...Map.groupBy(failures, groupOf).values()];
}
