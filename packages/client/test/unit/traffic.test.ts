import { afterEach, describe, expect, it, vi } from "vitest";
import { ApiError, type FlowList, type FlowLog, type LoggedFlow, type PeerId, type Top } from "../../src/index.ts";
import {
  createGatewayPoll,
  flowNotes,
  type GatewayPeer,
  type GatewayReply,
  isMissing,
  mergeFlows,
  mergeTop,
  topNotes,
} from "../../src/portable.ts";

const peer = (name: string, more: Partial<GatewayPeer> = {}): GatewayPeer => ({
  id: `peer_${name}` as PeerId,
  name,
  has_dataplane: true,
  ...more,
});
const answer = <T>(name: string, value: T): GatewayReply<T> => ({ peer: peer(name), state: "answered", value });
const at = (seconds: number): string => new Date(seconds * 1000).toISOString();

function measured(durationMs: number, ...flows: [side: LoggedFlow["side"], client: string, bytes: number][]): Top {
  const rows = flows.map(([side, address, bytes]) => ({
    side,
    address,
    bytes_sent: bytes / 10,
    bytes_received: bytes,
    flows: 1,
  }));
  return {
    started_at: at(0),
    duration_ms: durationMs,
    totals: rows,
    clients: rows,
    servers: rows.map((row) => ({ ...row, address: "10.0.0.1" })),
    ports: rows.map((row) => ({ ...row, port: "tcp/443" })),
    uncounted_flows: 0,
    is_complete: true,
  };
}

describe("the busiest machines", () => {
  const branch = answer("branch", measured(2_000, ["entry", "10.1.0.1", 2_000]));
  const hub = answer("hub", measured(1_000, ["transit", "10.1.0.1", 1_000]));
  const hq = answer("hq", measured(1_000, ["exit", "10.1.0.1", 1_000], ["both", "10.213.0.1", 3_000]));

  it("count a flow once, although three gateways measure it", () => {
    const view = mergeTop([branch, hub, hq], "cluster", 10);
    expect(view.total).toEqual({ download_bps: 32_000, upload_bps: 3_200, flows: 2 });
    expect(view.clients.map(({ address, download_bps }) => [address, download_bps])).toEqual([
      ["10.213.0.1", 24_000],
      ["10.1.0.1", 8_000],
    ]);
    expect(view.servers).toMatchObject([view.total]);
    expect(view.ports).toMatchObject([view.total]);
  });

  it("include the clients of other sites in the view of one gateway", () => {
    expect(mergeTop([hq], "gateway", 1)).toMatchObject({ total: { flows: 2 }, clients: [{ address: "10.213.0.1" }] });
  });

  it("keep apart the clients of two sites that have the same address", () => {
    const other = answer("other", measured(1_000, ["entry", "10.1.0.1", 10]));
    const { clients } = mergeTop([branch, other], "cluster", 10);
    expect(clients.map(({ gateways }) => gateways)).toEqual([["branch"], ["other"]]);
  });
});

const LOG: FlowLog = { state: "on", complete_since: at(0), gaps: [], dropped: 0, size_bytes: 1, size_limit_bytes: 9 };
const logged = (name: string, flows: LoggedFlow[], log: Partial<FlowLog> = {}): GatewayReply<FlowList> =>
  answer(name, { flows, has_more: false, log: { ...LOG, ...log } });
const flow = (side: LoggedFlow["side"], start: number, more: Partial<LoggedFlow> = {}): LoggedFlow => ({
  side,
  client: { address: "10.1.0.1" },
  client_port: 40_000,
  server: { address: "10.0.0.1" },
  port: "tcp/22",
  started_at: at(start),
  ended_at: at(start + 1),
  bytes_sent: 1,
  bytes_received: 2,
  is_answered: true,
  ...more,
});

describe("the merged flow logs", () => {
  const pathsOf = (...replies: GatewayReply<FlowList>[]) =>
    mergeFlows(replies, 50).flows.map(({ gateways }) => gateways.join());

  it.each<[string, Partial<LoggedFlow>]>([
    ["both gateways agree", {}],
    ["the exit's clock is behind", { started_at: at(970), ended_at: at(971) }],
    ["the exit took another source port", { client_port: 50_000 }],
    ["the exit's host translated the destination", { server: { address: "172.17.0.2" }, dialled: "10.0.0.1" }],
    ["the flow is still open at the exit", { ended_at: undefined }],
  ])("list a flow once if %s", (_, atExit) => {
    expect(pathsOf(logged("hq", [flow("exit", 1_000, atExit)]), logged("a", [flow("entry", 1_000)]))).toEqual(["a,hq"]);
  });

  it.each<[string, Partial<LoggedFlow>]>([
    ["time", { started_at: at(10), ended_at: at(11) }],
    ["server", { server: { address: "10.0.0.2" } }],
    ["client", { client: { address: "10.2.0.1" } }],
    ["port", { port: "udp/22" }],
  ])("keep a flow that only the exit has logged, if its %s differs", (_, atExit) => {
    const paths = pathsOf(logged("a", [flow("entry", 1_000)]), logged("hq", [flow("exit", 1_000, atExit)]));
    expect(paths.sort()).toEqual(["a", "hq"]);
  });

  it("pair repeated pings one to one, across a hub, and keep the ping that the entry has dropped", () => {
    const pings = (side: LoggedFlow["side"], ...starts: number[]) =>
      starts.map((start) => flow(side, start, { port: "icmp", client_port: undefined }));
    const replies = [
      logged("hq", pings("exit", 1, 2, 3)),
      logged("hub", pings("transit", 1, 2, 3)),
      logged("a", pings("entry", 1, 2)),
    ];
    expect(pathsOf(...replies)).toEqual(["hub,hq", "a,hub,hq", "a,hub,hq"]);
    expect(mergeFlows(replies, 2)).toMatchObject({ has_more: true, flows: { length: 2 } });
  });

  it("say what each log covers, with the warnings first", () => {
    const off = { state: "off", complete_since: undefined } as const;
    const gaps = [{ from: at(1), to: at(2), reason: "disk" as const, dropped: 7 }];
    const replies = [
      logged("a", []),
      logged("b", [], off),
      logged("c", [], off),
      logged("d", [], { gaps, dropped: 7 }),
    ];
    expect(flowNotes(mergeFlows(replies, 1), (time) => time.slice(11, 19)).map(({ text }) => text)).toEqual([
      "b, c: the flow log is off. Start the data plane with ARCTIC_FLOW_LOG=on.",
      "d: the log begins at 00:00:00. It lacks 00:00:01 to 00:00:02 (the disk could not be written). It dropped 7 flows.",
      "a: the log is complete since 00:00:00.",
    ]);
  });
});

describe("a poll of the gateways", () => {
  afterEach(() => void vi.useRealTimers());
  const refusal = (status: number) => new ApiError("", status, "", `refused with ${status}`);

  it("says why each silent gateway is missing", async () => {
    const errorByName = new Map([["broken", refusal(409)]]);
    const ask = async ({ name }: GatewayPeer) => {
      if (errorByName.has(name)) throw errorByName.get(name);
      return measured(1_000);
    };
    const peers = [peer("a"), peer("broken"), peer("off", { is_down: true }), peer("pc", { has_dataplane: false })];
    const view = mergeTop(await createGatewayPoll({ ask, concurrency: 2, patienceMs: 60_000 })(peers), "cluster", 1);
    expect(view.gateways.filter(isMissing).map(({ state }) => state)).toEqual(["failed", "down"]);
    expect(topNotes(view).map(({ text }) => text.split(/[.,]/)[0])).toEqual([
      "broken: refused with 409",
      "off: it is down",
      "pc: it has no data plane",
    ]);
  });

  it("waits once for a slow gateway, does not ask it twice, and takes its late answer", async () => {
    vi.useFakeTimers();
    let answerLate = (_value: string): void => {};
    const late = new Promise<string>((resolve) => {
      answerLate = resolve;
    });
    const ask = vi.fn(({ name }: GatewayPeer) => (name === "slow" ? late : Promise.resolve(name)));
    const poll = createGatewayPoll({ ask, concurrency: 1, patienceMs: 5_000 });
    const statesAfter = async (ms: number) => {
      const round = poll([peer("slow"), peer("quick")]);
      await vi.advanceTimersByTimeAsync(ms);
      return (await round).map(({ state }) => state);
    };
    expect(await statesAfter(5_000)).toEqual(["no_answer", "answered"]);
    expect(await statesAfter(1)).toEqual(["no_answer", "answered"]);
    answerLate("slow");
    expect(await statesAfter(1)).toEqual(["answered", "answered"]);
    expect(ask.mock.calls.filter(([{ name }]) => name === "slow")).toHaveLength(1);
  });

  it("rejects if the request itself is wrong", async () => {
    const poll = createGatewayPoll({ ask: () => Promise.reject(refusal(400)), concurrency: 2, patienceMs: 60_000 });
    await expect(poll([peer("a"), peer("b", { is_down: true })])).rejects.toThrow("refused with 400");
  });
});
