/** Reads the names and addresses by which rules reach gateways. */

import type { JsonObject, Millis, PeerId } from "@arctic/core";
import { isTombstone } from "@arctic/core";
import type { GatewayHost } from "@arctic/core/access";
import { gatewayReportSchema } from "@arctic/dataplane/internal/plan";
import * as z from "zod";
import { dnsNameOf } from "../names/selectors.ts";
import type { NodeView } from "./view.ts";

export const GATEWAY_REPORT = "app.gateway";

const formerNamesSchema = z.array(z.object({ name: z.string(), until: z.number() }));
/** A record keeps the peer's first name, and this many of the latest names. */
const LATEST_NAMES = 7;

const addressesByReport = new WeakMap<object, string[]>();

/** Returns the peers that have reported their addresses, sorted by id. */
export function gatewayHostsOf({ registry }: NodeView): GatewayHost[] {
  const hosts = registry.live(GATEWAY_REPORT).flatMap(({ id, owner, body }) => {
    const record = registry.get("peer", owner, id);
    const addresses = addressesByReport.get(body) ?? addressesIn(body);
    addressesByReport.set(body, addresses);
    if (record === undefined || isTombstone(record) || addresses.length === 0) return [];
    return {
      peer_id: owner as PeerId,
      name: dnsNameOf(String(record.body.name)),
      former_names: formerNamesIn(record.body),
      addresses,
    };
  });
  return hosts.sort((a, b) => (a.peer_id < b.peer_id ? -1 : 1));
}

function addressesIn(report: object): string[] {
  const cidrs = gatewayReportSchema.safeParse(report).data?.links.flatMap(({ addresses }) => addresses) ?? [];
  return [...new Set(cidrs.map((cidr) => cidr.replace(/\/.*/, "")))];
}

function formerNamesIn({ former_names }: JsonObject): z.infer<typeof formerNamesSchema> | undefined {
  return former_names === undefined ? undefined : formerNamesSchema.safeParse(former_names).data;
}

/** Returns the next body of a peer's record, with the labels by which older rules may name the peer. */
export function withFormerNames(current: JsonObject, next: JsonObject, now: Millis): JsonObject {
  const name = dnsNameOf(String(current.name));
  const ended = name === dnsNameOf(String(next.name)) ? [] : [{ name, until: now }];
  const [first, ...later] = [...(formerNamesIn(current) ?? []), ...ended];
  return first === undefined ? next : { ...next, former_names: [first, ...later.slice(-LATEST_NAMES)] };
}
