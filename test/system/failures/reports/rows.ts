/** The rows of the matrix that only the reports are judged on. Pure. A series runs in one cluster, row after row. */
import type { Gateway } from "../../networks/model/layout.ts";
import type { Cause } from "./judge.ts";
import type { Posts } from "./observer.ts";

export interface Row {
  readonly name: `reports/${string}`;
  /** Everything that is broken during the row. */
  readonly causes: readonly Exclude<Cause, { kind: "host" }>[];
  /** The traffic from a and c to b during the row: proxied TCP, or pings through the tunnel. */
  readonly traffic?: "tcp" | "tunnel";
  /** Default: `any`. */
  readonly posts?: Posts;
}

export interface Series {
  readonly name: `reports/${string}`;
  /** The sites a and c may open connections to b, so b dials no link to them. b2 is a fourth site, with a rule to a. */
  readonly gateways: readonly ["a", ...Gateway[]];
  readonly metered?: Gateway;
  readonly rows: readonly Row[];
}

const outage = (site: Gateway) => ({ kind: "outage", site }) as const;
const loss = (from: Gateway, to: Gateway) => ({ kind: "loss", from, to }) as const;

export const REPORT_SERIES: readonly Series[] = [
  {
    name: "reports/outage",
    gateways: ["a", "b", "b2", "c"],
    rows: [
      { name: "reports/outage/one-site", causes: [outage("c")] },
      { name: "reports/outage/a-second-site", causes: [outage("c"), outage("a")], posts: "started" },
      { name: "reports/outage/the-second-site-returns", causes: [outage("c")] },
      { name: "reports/outage/all-return", causes: [], posts: "ended" },
      { name: "reports/outage/two-sites-at-once", causes: [outage("b"), outage("b2")] },
      { name: "reports/outage/both-return", causes: [], posts: "ended" },
    ],
  },
  {
    name: "reports/loss",
    gateways: ["a", "b", "c"],
    metered: "c",
    rows: [
      {
        name: "reports/loss/tcp-up-and-metered-down",
        causes: [loss("a", "b"), loss("b", "c")],
        traffic: "tcp",
        posts: "started",
      },
      { name: "reports/loss/ends-with-the-traffic", causes: [], posts: "ended" },
      { name: "reports/loss/tunnel-down-and-metered-up", causes: [loss("b", "a"), loss("c", "b")], traffic: "tunnel" },
      { name: "reports/loss/metered-site-is-cut-off", causes: [loss("b", "a"), outage("c")], traffic: "tunnel" },
      { name: "reports/loss/ends-under-traffic", causes: [], traffic: "tunnel" },
    ],
  },
];
