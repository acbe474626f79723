import { connect, type Socket } from "node:net";
import type * as z from "zod";
import { MAX_LINE_BYTES } from "../../base/line-reader.ts";
import { DroppedValues } from "../../base/linux/plausible.ts";
import type { ActivityReport } from "../../base/path-reports.ts";
import { CONTROL_CLIENT_TIMING } from "../../base/timing/linux.ts";
import type { FlowQuery, FlowSearch, TopReport, TopRequest } from "../../monitoring/traffic/contract.ts";
import type { GatewayReport, ProbedMachines } from "../../plan/contract/gateway-report.ts";
import type { HostFault, Inspection, Trace, TraceRequest } from "../../plan/contract/inspection.ts";
import type { Lookup, LookupRequest } from "../../plan/contract/lookup.ts";
import type { PathRepair } from "../../plan/contract/loss-repair.ts";
import type {
  DataplaneIdentity,
  DeviceReport,
  DeviceRequest,
  NetworkPlan,
  Observation,
} from "../../plan/contract/plan.ts";
import type { ResolverReport } from "../../plan/contract/resolver.ts";
import { ControlError, receiveLines, replySchema, resultSchemas } from "./control-protocol.ts";

/**
 * The agent's end of the control socket. Calls reject with `ControlError` if refused, and with `Error` if the connection
 * is lost. A data plane refuses a request that it does not know with `INVALID_REQUEST`.
 */
export interface DataplaneClient {
  ping(): Promise<void>;
  identity(): Promise<DataplaneIdentity>;
  apply(plan: NetworkPlan): Promise<Observation>;
  observe(): Promise<Observation>;
  /** Announces the tunnel's next key. The returned identity contains it. */
  rotateTunnelKey(): Promise<DataplaneIdentity>;
  /** Follows a connection over this host's end of a service. */
  trace(request: TraceRequest): Promise<Trace>;
  /** Reports the problems that block services on this host. `withTexts` adds the host's rules and log. */
  inspect(withTexts: boolean): Promise<Inspection>;
  /** Sends the other gateways' probe results, and returns this gateway's report. */
  gateway(request: { readonly twins: readonly ProbedMachines[] }): Promise<GatewayReport>;
  /** The loss on the path to each peer, and the cost of repairing it. */
  repairs(): Promise<PathRepair[]>;
  /** This host's faults, each with its code. */
  faults(): Promise<HostFault[]>;
  /** The state of this host's devices. The request may include the host's key for devices. */
  devices(request: DeviceRequest): Promise<DeviceReport>;
  /** Measures the users' traffic for the requested time. */
  top(request: TopRequest): Promise<TopReport>;
  /** Searches the flow log. */
  flows(query: FlowQuery): Promise<FlowSearch>;
  /** The checks of paths, and the number of implausible values that the data plane and this connection have dropped. */
  activity(): Promise<ActivityReport>;
  /** Asks this host's DNS resolver for a name. */
  lookup(request: LookupRequest): Promise<Lookup>;
  /** The state of the resolver, and its recent clients. */
  resolver(): Promise<ResolverReport>;
  /** Called once when the connection ends, or at once if it has already ended. */
  onClose(listener: () => void): void;
  close(): void;
}

/** Connects to a running data plane. Rejects if none answers at the path. */
export async function connectDataplane(path: string): Promise<DataplaneClient> {
  const socket = await open(path);
  const connection = new ControlConnection(socket, path);
  return {
    ping: async () => void (await connection.call("ping")),
    identity: () => connection.call("identity"),
    apply: (plan) => connection.call("apply", { plan }),
    observe: () => connection.call("observe"),
    rotateTunnelKey: () => connection.call("rotate_tunnel_key"),
    trace: (request) => connection.call("trace", request),
    inspect: (withTexts) => connection.call("inspect", { with_texts: withTexts }),
    gateway: (request) => connection.call("gateway", request),
    repairs: () => connection.call("repairs"),
    faults: () => connection.call("faults") as Promise<HostFault[]>,
    devices: (request) => connection.call("devices", request),
    top: (request) => connection.call("top", request),
    flows: (query) => connection.call("flows", query),
    resolver: () => connection.call("resolver", {}),
    lookup: (request) => connection.call("lookup", request),
    activity: async () => {
      const report = await connection.call("activity");
      return { ...report, dropped_values: report.dropped_values + connection.dropped.total };
    },
    onClose: (listener) => connection.onClose(listener),
    close: () => void socket.destroy(),
  };
}

interface Waiting {
  readonly method: keyof typeof resultSchemas;
  readonly resolve: (value: unknown) => void;
  readonly reject: (error: Error) => void;
  readonly timer: NodeJS.Timeout;
}

/** Sends requests, and matches replies to requests by id. */
class ControlConnection {
  readonly dropped = new DroppedValues(() => {});
  readonly #socket: Socket;
  readonly #path: string;
  readonly #waitingById = new Map<number, Waiting>();
  readonly #listeners: (() => void)[] = [];
  #nextId = 1;
  #isClosed = false;

  constructor(socket: Socket, path: string) {
    this.#socket = socket;
    this.#path = path;
    receiveLines(socket, (line) => this.#receive(line));
    socket.on("close", () => this.#ended());
  }

  onClose(listener: () => void): void {
    if (this.#isClosed) listener();
    else this.#listeners.push(listener);
  }

  call<M extends keyof typeof resultSchemas>(method: M, params?: unknown): Promise<z.infer<(typeof resultSchemas)[M]>> {
    if (this.#isClosed) return Promise.reject(this.#lost());
    const id = this.#nextId++;
    const line = JSON.stringify({ id, method, params });
    const bytes = Buffer.byteLength(line);
    if (bytes > MAX_LINE_BYTES) {
      const message = `the request ${method} has ${bytes} bytes, but the data plane reads at most ${MAX_LINE_BYTES}`;
      return Promise.reject(new ControlError({ code: "INVALID_REQUEST", message }));
    }
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => {
        this.#waitingById.delete(id);
        reject(
          new Error(`the data plane did not answer ${method} within ${CONTROL_CLIENT_TIMING.answerLimitMs / 1000} s`),
        );
      }, CONTROL_CLIENT_TIMING.answerLimitMs);
      this.#waitingById.set(id, { method, timer, reject, resolve: resolve as (value: unknown) => void });
      this.#socket.write(`${line}\n`);
    });
  }

  #receive(line: string): void {
    const reply = replySchema.parse(JSON.parse(line));
    const waiting = this.#waitingById.get(reply.id);
    if (waiting === undefined) return;
    this.#waitingById.delete(reply.id);
    clearTimeout(waiting.timer);
    if ("error" in reply) {
      waiting.reject(new ControlError(reply.error));
      return;
    }
    const result = this.dropped.read<unknown>(waiting.method, resultSchemas[waiting.method], reply.result);
    if (result !== undefined) waiting.resolve(result);
    else
      waiting.reject(
        new Error(`the data plane's answer to ${waiting.method} is malformed: do both have the same version?`),
      );
  }

  #ended(): void {
    this.#isClosed = true;
    for (const { reject, timer } of this.#waitingById.values()) {
      clearTimeout(timer);
      reject(this.#lost());
    }
    this.#waitingById.clear();
    for (const listener of this.#listeners.splice(0)) listener();
  }

  #lost(): Error {
    return new Error(`the connection to the data plane at ${this.#path} has ended: is arctic-dataplane running?`);
  }
}

function open(path: string): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const socket = connect(path);
    const fail = (why: string): void => {
      socket.destroy();
      reject(
        new Error(
          `no data plane answers at ${path} (${why}): start arctic-dataplane, or see journalctl -u arctic-dataplane`,
        ),
      );
    };
    socket.setTimeout(CONTROL_CLIENT_TIMING.connectLimitMs, () => fail("no answer"));
    socket.once("error", (error: NodeJS.ErrnoException) => fail(error.code ?? error.message));
    socket.once("connect", () => {
      socket.setTimeout(0);
      socket.removeAllListeners("timeout");
      socket.removeAllListeners("error");
      resolve(socket);
    });
  });
}
