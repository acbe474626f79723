import { once } from "node:events";
import { chmod, chown, lstat, mkdir, readFile, rm } from "node:fs/promises";
import { connect, createServer, type Server, type Socket } from "node:net";
import { dirname } from "node:path";
import { messageOf } from "@arctic/core/internal/base";
import type { ActivityReport } from "../../base/path-reports.ts";
import type { FlowQuery, FlowSearch, TopReport, TopRequest } from "../../monitoring/traffic/contract.ts";
import { checkPlan } from "../../plan/contract/check-plan.ts";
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
import { type ControlErrorBody, type ControlReply, receiveLines, requestSchema } from "./control-protocol.ts";

export interface ControlServer {
  close(): Promise<void>;
}

/** The operations of the control socket. */
export interface ControlHandler {
  readonly identity: DataplaneIdentity;
  /** Makes a valid plan current. */
  apply(plan: NetworkPlan): Promise<Observation>;
  observe(): Promise<Observation>;
  /** Announces the tunnel's next key, which takes effect after the overlap. Returns the identity that contains it. */
  rotateTunnelKey(): Promise<DataplaneIdentity>;
  /** Called for each request, as a sign that the agent is alive. */
  agentSeen(): void;
  /** Follows a connection over this host's end of a service. */
  trace(request: TraceRequest): Promise<Trace>;
  /** Reports the problems that block services on this host. `withTexts` adds the host's rules and log. */
  inspect(withTexts: boolean): Promise<Inspection>;
  repairs(): PathRepair[];
  activity(): ActivityReport;
  devices(request: DeviceRequest): Promise<DeviceReport>;
  faults(): Promise<HostFault[]>;
  gateway(twins: readonly ProbedMachines[]): GatewayReport;
  /** Absent if this host cannot run a resolver. */
  readonly resolver?: {
    lookup(request: LookupRequest): Promise<Lookup | undefined>;
    report?(): Promise<ResolverReport>;
  };
  /** Absent if this host does not measure its traffic. */
  readonly traffic?: {
    top(request: TopRequest): Promise<TopReport>;
    flows(query: FlowQuery): Promise<FlowSearch>;
  };
}

/** Throws if another data plane answers at the path. Two data planes would undo each other's changes. */
export async function requireNotRunning(path: string): Promise<void> {
  if (await isAnswering(path)) throw new Error(`a data plane is running already: ${path} answers`);
}

/**
 * Returns the id of a group, given its name or number.
 * @throws Error with the remedy if the host has no such group.
 */
export async function groupId(group: string): Promise<number> {
  if (/^[0-9]{1,10}$/.test(group)) return Number(group);
  const lines = (await readFile("/etc/group", "utf8")).split("\n").map((line) => line.split(":"));
  const number = lines.find(([name]) => name === group)?.[2];
  if (number === undefined)
    throw new Error(`--control-group: this host has no group ${group}; create it: groupadd --system ${group}`);
  return Number(number);
}

/**
 * Listens on a unix socket that its owner and, if given, the members of a group can use. Anyone with access controls
 * what this host carries. Throws if another data plane answers at the path.
 */
export async function serveControl(path: string, dataplane: ControlHandler, group?: number): Promise<ControlServer> {
  await mkdir(dirname(path), { recursive: true, mode: 0o755 });
  await requireNotRunning(path);
  if ((await lstat(path).catch(() => undefined))?.isSocket() === false)
    throw new Error(`${path} exists and is not a socket: remove it, or set ARCTIC_DATAPLANE_SOCKET to another path`);
  await rm(path, { force: true });
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    sockets.add(socket);
    socket.on("close", () => sockets.delete(socket));
    receiveLines(
      socket,
      (line) => void answer(line, dataplane).then((reply) => socket.write(`${JSON.stringify(reply)}\n`)),
    );
  });
  await listen(server, path, group);
  return {
    close: async () => {
      for (const socket of sockets) socket.destroy();
      await new Promise((resolve) => server.close(resolve));
      await rm(path, { force: true });
    },
  };
}

async function answer(line: string, dataplane: ControlHandler): Promise<ControlReply> {
  let value: unknown;
  try {
    value = JSON.parse(line);
  } catch {
    return refusal(0, { code: "INVALID_REQUEST", message: "the line is not JSON" });
  }
  const request = requestSchema.safeParse(value);
  if (!request.success) {
    const issue = request.error.issues[0];
    const message = `request${issue === undefined ? "" : ` ${issue.path.join(".")}`}: ${issue?.message ?? "malformed"}`;
    return refusal(idOf(value), { code: "INVALID_REQUEST", message });
  }
  const { id } = request.data;
  dataplane.agentSeen();
  try {
    return await perform(request.data, dataplane);
  } catch (error) {
    return refusal(id, { code: "FAILED", message: messageOf(error) });
  }
}

const NO_METER: ControlErrorBody = { code: "INVALID_REQUEST", message: "this data plane does not measure traffic" };

const NO_RESOLVER: Lookup = { status: "no_resolver", addresses: [], elapsed_ms: 0 };

const refusal = (id: number, error: ControlErrorBody): ControlReply => ({ id, error });

async function perform(
  request: ReturnType<typeof requestSchema.parse>,
  dataplane: ControlHandler,
): Promise<ControlReply> {
  const { id } = request;
  switch (request.method) {
    case "ping":
      return { id, result: { ok: true } };
    case "identity":
      return { id, result: dataplane.identity };
    case "observe":
      return { id, result: await dataplane.observe() };
    case "rotate_tunnel_key":
      return { id, result: await dataplane.rotateTunnelKey() };
    case "trace":
      return { id, result: await dataplane.trace(request.params) };
    case "inspect":
      return { id, result: await dataplane.inspect(request.params.with_texts) };
    case "gateway":
      return { id, result: dataplane.gateway(request.params.twins) };
    case "repairs":
      return { id, result: dataplane.repairs() };
    case "activity":
      return { id, result: dataplane.activity() };
    case "faults":
      return { id, result: await dataplane.faults() };
    case "devices":
      return { id, result: await dataplane.devices(request.params) };
    case "top":
      return dataplane.traffic ? { id, result: await dataplane.traffic.top(request.params) } : refusal(id, NO_METER);
    case "flows":
      return dataplane.traffic ? { id, result: await dataplane.traffic.flows(request.params) } : refusal(id, NO_METER);
    case "resolver":
      return {
        id,
        result: (await dataplane.resolver?.report?.()) ?? { is_running: false, upstreams: [], clients: [] },
      };
    case "lookup":
      return { id, result: (await dataplane.resolver?.lookup(request.params)) ?? NO_RESOLVER };
    case "apply": {
      const checked = checkPlan(request.params.plan);
      if (checked.ok) return { id, result: await dataplane.apply(checked.plan) };
      const message = `the plan was refused and nothing changed: ${checked.problem}`;
      return refusal(id, { code: "INVALID_PLAN", message });
    }
  }
}

function idOf(value: unknown): number {
  const id = typeof value === "object" && value !== null && "id" in value ? value.id : undefined;
  return typeof id === "number" && Number.isInteger(id) ? id : 0;
}

/** The umask makes the socket 0600 from the start. */
async function listen(server: Server, path: string, group: number | undefined): Promise<void> {
  const mask = process.umask(0o177);
  try {
    await once(server.listen(path), "listening");
  } finally {
    process.umask(mask);
  }
  // A failed accept affects only that client, which connects again.
  server.on("error", () => {});
  if (group !== undefined) await chown(path, process.getuid?.() ?? 0, group);
  await chmod(path, group === undefined ? 0o600 : 0o660);
}

function isAnswering(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(path);
    const finish = (answers: boolean): void => {
      socket.destroy();
      resolve(answers);
    };
    socket.on("connect", () => finish(true));
    socket.on("error", () => finish(false));
    socket.setTimeout(1_000, () => finish(true));
  });
}
