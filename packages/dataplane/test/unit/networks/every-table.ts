import type { StateDir } from "../../../src/base/linux/state-dir.ts";
import { saveForBoot } from "../../../src/kernel/reconcile/state-files.ts";
import type { HostConfig } from "../../../src/plan/desired/host-info.ts";
import { nftTable } from "../../../src/plan/nftables/nft.ts";
import { onLan, plan, routed, LINKS as SERVICE_LINKS } from "../support/example.ts";
import { LINKS } from "./example.ts";
import { GATEWAYS, type Gateway, stateOfGateway } from "./gateways.ts";

/** The recommended gateways, the ends of services, and a host that only relays. */
export const GATEWAYS_AND_RELAY: Readonly<Record<string, Gateway>> = {
  ...GATEWAYS,
  entry: { plan: plan([routed("entry"), onLan("entry")]), links: SERVICE_LINKS },
  exit: { plan: plan([routed("exit"), onLan("exit")]), links: SERVICE_LINKS },
  relay: { plan: { ...plan([]), is_relay: true }, links: LINKS },
};

/** Returns the text of the host's table, the inner table, the return path's copy, and the table for the next boot. */
export async function everyTableOf(gateway: Gateway, privileges: Partial<HostConfig>): Promise<string[]> {
  const { host, inner, returnPath } = stateOfGateway({ ...gateway, config: { ...gateway.config, ...privileges } });
  const tables = [host.table?.(), inner?.table?.(), returnPath].flatMap((parts) => (parts ? nftTable(parts) : []));
  const save: StateDir["save"] = async (name, text) => {
    if (name === "boot.nft" && text !== undefined) tables.push(text);
  };
  await saveForBoot({ save } as StateDir, host);
  return tables;
}
