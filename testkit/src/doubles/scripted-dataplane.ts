import { createServer, type Socket } from "node:net";
import { createInterface } from "node:readline";
import type {
  DeviceReport,
  FlowSearch,
  GatewayReport,
  Lookup,
  LookupRequest,
  NetworkPlan,
  PathRepair,
  ProbedMachines,
  TopReport,
  Trace,
} from "@arctic/dataplane";

/** A fake data plane that answers on a control socket but does not touch the kernel. */
export interface ScriptedDataplane {
  /** If the report is undefined, the fake refuses the requests for it. */
  report: GatewayReport | undefined;
  repairs: readonly PathRepair[];
  /** If the port is undefined, the fake does not serve devices. */
  devicePort?: number;
  /** What the fake reports about its devices. */
  deviceReport?: Partial<DeviceReport>;
  /** The answer to every trace request. */
  trace?: Trace | undefined;
  /** Answers `lookup`. If it is unset, the fake refuses the request. */
  lookup?: ((request: LookupRequest) => Lookup) | undefined;
  /** The answers to `top` and `flows`. If they are unset, the fake refuses these requests. */
  top?: TopReport;
  flows?: FlowSearch;
  /** The device key and the plan that the agent sent most recently. */
  deviceKey?: string;
  presharedKeys?: Record<string, string> | undefined;
  plan: NetworkPlan | undefined;
  twins: readonly ProbedMachines[];
  /** Closes the agent's connection, and answers with the given report from then on. */
  restart(report: GatewayReport | undefined): void;
  close(): void;
}

/** Returns the report of a host that has these addresses on its LAN interface. */
export function reportWith(addresses: readonly string[], more: Partial<GatewayReport> = {}): GatewayReport {
  return {
    links: [{ name: "lan0", is_uplink: false, addresses: [...addresses] }],
    lans: [],
    port_forwards: [],
    exit_policy: { allowHost: [], allow: [], sources: [] },
    faults: [],
    probed: { reached: [], missed: [] },
    ...more,
  };
}

const IDENTITY = {
  version: "0.0.0",
  pegasus: { port: 61_000, tls_fingerprint: "ab".repeat(32) },
  tunnel: { public_key: "A".repeat(43), port: 51_840 },
  tunnel_backend: "userspace",
  relay_engine: "none",
};
const OBSERVATION = { observed_at: "2026-01-01T00:00:00Z", flows_at_most: 1_000, services: [], peers: [] };

export function startScriptedDataplane(path: string, report: GatewayReport | undefined): ScriptedDataplane {
  const sockets = new Set<Socket>();
  const answer = (
    method: string,
    params: Pick<ScriptedDataplane, "plan" | "twins"> &
      LookupRequest & { private_key?: string; preshared_keys?: Record<string, string> },
  ): object | undefined => {
    if (method === "identity") return IDENTITY;
    if (method === "apply") dataplane.plan = params.plan;
    if (method === "apply" || method === "observe")
      return { ...OBSERVATION, peers: dataplane.repairs.map(({ peer_id }) => ({ peer_id, links_open: 1 })) };
    if (method === "repairs") return dataplane.report && dataplane.repairs;
    if (params?.private_key !== undefined) {
      dataplane.deviceKey = params.private_key;
      dataplane.presharedKeys = params.preshared_keys;
    }
    if (method === "devices" && dataplane.devicePort !== undefined) {
      const history = { complete_since: new Date().toISOString(), handshakes: {} };
      return { port: dataplane.devicePort, peers: [], history, ...dataplane.deviceReport };
    }
    if (method === "trace") return dataplane.trace;
    if (method === "lookup") return dataplane.lookup?.(params);
    if (method === "top" || method === "flows") return dataplane[method];
    if (method !== "gateway") return undefined;
    dataplane.twins = params.twins;
    return dataplane.report;
  };
  const server = createServer((socket) => {
    sockets.add(socket);
    createInterface(socket)
      .on("error", () => socket.destroy())
      .on("line", (line) => {
        // An agent that stops in the middle of a request leaves a line without its end.
        if (socket.readableEnded) return;
        const { id, method, params } = JSON.parse(line);
        const result = answer(method, params);
        const error = { code: "INVALID_REQUEST", message: "unknown method" };
        socket.write(`${JSON.stringify(result === undefined ? { id, error } : { id, result })}\n`);
      });
  }).listen(path);
  const dataplane: ScriptedDataplane = {
    report,
    plan: undefined,
    twins: [],
    repairs: [],
    restart(next) {
      dataplane.report = next;
      for (const socket of sockets) socket.destroy();
    },
    close() {
      dataplane.restart(undefined);
      server.close();
    },
  };
  return dataplane;
}
