import { expect, test } from "vitest";
import { AccountedEntry } from "../../../src/base/linux/netlink/conntrack-accounting.ts";
import { FlowWatch } from "../../../src/monitoring/traffic/flow-watch.ts";
import { type UserFlow, userFlowOf } from "../../../src/monitoring/traffic/user-flow.ts";
import { RouteTable } from "../../../src/plan/contract/route-table.ts";
import { LABEL } from "../../../src/plan/desired/mark.ts";
import { packed } from "./flows.ts";

const LOCAL = packed("10.1.0.5");
const REMOTE = packed("10.2.0.9");
const CAPTURED = { highLabels: 1 << (LABEL.captured - 120), isPickedUp: true };

/** An entry whose first packet went from this site to another site. */
const outgoing = (sourcePort: number, port: number, fields: Partial<AccountedEntry> = CAPTURED): AccountedEntry =>
  Object.assign(new AccountedEntry(), fields, {
    protocol: 6,
    source: LOCAL,
    translatedSource: LOCAL,
    dialled: REMOTE,
    destination: REMOTE,
    sourcePort,
    port,
    bytesSent: 900,
  });

test.each([
  [443, 40_000, "exit"],
  [40_000, 443, "entry"],
  [2049, 700, "exit"],
  [700, 2049, "entry"],
])("without rules, a picked-up connection from port %i to %i has its %s here", (sourcePort, port, side) => {
  expect(userFlowOf(outgoing(sourcePort, port), undefined)?.side).toBe(side);
});

test("a connection with a handshake keeps its direction", () => {
  expect(userFlowOf(outgoing(20, 40_000, { ...CAPTURED, isPickedUp: false }), undefined)?.side).toBe("entry");
});

test("the rules outrank the ports", () => {
  const matches = [{ sources: 0, destinations: 1, ports: ["tcp/50000"] }];
  const access = { address_sets: [["10.2.0.0/24"], ["10.1.0.0/24"]], matches, captured: [], networks: [] };
  const table = new RouteTable({ services: [], access });
  expect(userFlowOf(outgoing(50_000, 40_000), table)?.side).toBe("exit");
});

test("a picked-up connection keeps its client until it is destroyed", async () => {
  const flows: UserFlow[] = [];
  const accounting = {
    dump: async (take: (entries: AccountedEntry[]) => void) => take([outgoing(443, 40_000)]),
    subscribe: () => ({
      read: (take: (entry: AccountedEntry, isDestroyed: boolean) => void) => {
        take(outgoing(443, 40_000, {}), true);
        return true;
      },
      lost: () => 0,
      close: () => {},
    }),
  };
  const watch = new FlowWatch({ accounting, routes: () => undefined }, (flow) => flows.push(flow));
  await watch.scan((flow) => flows.push(flow));
  watch.close();
  const entry = { source: REMOTE, sourcePort: 40_000, port: 443, bytesSent: 0, bytesReceived: 900 };
  const flow = { side: "exit", server: LOCAL, entry };
  expect(flows).toMatchObject([flow, flow]);
});
