/** Queries the data plane's traffic meter, and interprets the fields of its replies. */

import { Refusal } from "@arctic/controlplane/agent";
import { formatPorts, hasPorts, ICMPV6, PROTOCOLS } from "@arctic/core/access";
import type { DataplaneClient, FlowSide } from "@arctic/dataplane";
import { isUnknownCall } from "../../compat/dataplane.ts";
import type { ApiContext } from "../resources/context.ts";
import { askDataplane } from "../resources/report.ts";

/** Throws Refusal if the data plane does not run, or is too old to measure traffic. */
export async function askMeter<T>(context: ApiContext, ask: (dataplane: DataplaneClient) => Promise<T>): Promise<T> {
  const answer = await askDataplane({ context }, (dataplane) =>
    ask(dataplane).catch((error: unknown) => {
      if (isUnknownCall(error)) return undefined;
      throw error;
    }),
  );
  if (answer !== undefined) return answer;
  throw new Refusal("CONFLICT", "the data plane is older than the agent: upgrade and restart arctic-dataplane");
}

export const hasLocalClient = (side: FlowSide): boolean => side === "entry" || side === "both";
export const hasLocalServer = (side: FlowSide): boolean => side === "exit" || side === "both";

/** Formats a protocol and a server's port in the notation of rules. */
export function portText(protocol: number, port: number | undefined): string {
  if (port !== undefined && hasPorts(protocol)) return formatPorts({ protocol, first: port, last: port });
  return formatPorts({ protocol: protocol === ICMPV6 ? PROTOCOLS.icmp : protocol, first: 0, last: 65_535 });
}
