import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import type { Bootstrapped, Peer, Report, Service, Trace, TraceRequest } from "@arctic/client";
import { until } from "@arctic/testkit/agents/agents.ts";
import { type Authority, createAuthority } from "@arctic/testkit/agents/authority.ts";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { type Cluster, PROGRAMS, startCluster } from "@arctic/testkit/cluster/cluster.ts";
import { makeHosts, missingForWorld, type World } from "@arctic/testkit/hosts/world.ts";
import { afterAll, beforeAll, expect, it } from "vitest";
import type { AgentAnswer, AgentCall } from "../helpers/call-agent.ts";
import { parseMetrics } from "../helpers/prometheus.ts";

const path = (name: string) => fileURLToPath(new URL(name, import.meta.url));
const CALL = path("../helpers/call-agent.ts");
const SOURCE = "--conditions=arctic-source";

type Place = "a" | "b" | "lan";

interface Host {
  readonly place: Place;
  /** The name of the host's network namespace. */
  readonly name: string;
  readonly address: string;
  /** Calls the agent from inside the namespace. */
  caller: ChildProcess | undefined;
  fingerprint: string;
}

describeUnlessMissing(await missingForWorld(), "two agents with their data planes", () => {
  let world: World<Place>;
  let cluster: Cluster<Place>;
  const hosts: Host[] = [];
  let authority: Authority;
  let made: [Bootstrapped, Bootstrapped];
  let serviceId: string;

  beforeAll(async () => {
    authority = createAuthority();
    world = await makeHosts(["a", "b", "lan"]);
    for (const [index, place] of (["a", "b"] as const).entries()) {
      hosts.push({
        place,
        name: world.name(place),
        address: `10.231.7.${index + 1}`,
        caller: undefined,
        fingerprint: "",
      });
    }
    const [a, b] = hosts as [Host, Host];
    ip(`link add eth0 netns ${a.name} type veth peer name eth0 netns ${b.name}`);
    for (const host of hosts) {
      ip(`-n ${host.name} link set lo up`);
      ip(`-n ${host.name} link set eth0 up`);
      ip(`-n ${host.name} address add ${host.address}/24 dev eth0`);
    }
    const programs = {
      "arctic-dataplane": { settings: { ARCTIC_REMOVE_ON_STOP: "true", ARCTIC_FLOW_LOG: "on" } },
      "arctic-agent": {
        settings: { ARCTIC_LICENSE_ROOTS: authority.rootsPath, CLUSTER_HEARTBEAT_INTERVAL_SECONDS: "2" },
      },
    };
    cluster = await startCluster({ world, gateways: { a: programs, b: programs } });
    for (const host of hosts) {
      const line = await cluster.process(host.place, "arctic-agent").waitFor(/^.*"agent\.listening".*\n/m);
      host.fingerprint = JSON.parse(line).tls_fingerprint;
    }
    const license = authority.issue();
    const bootstrap = async (host: Host, name: string) =>
      (await call(host, "bootstrap", [{ license, name, accept_anybody: true }], undefined)) as Bootstrapped;
    made = [await bootstrap(a, "a"), await bootstrap(b, "b")];
  });

  afterAll(async () => {
    await world?.destroy();
    authority?.remove();
  });

  it("publishes the data plane's public keys in each peer's signed record", async () => {
    const [a, b] = hosts as [Host, Host];
    await call(a, "addPeer", [{ address: `${b.address}:8080` }], made[0]);
    await until("each sees the other's data plane", async () => {
      const seen = await Promise.all([a, b].map(async (host) => (await call(host, "allPeers", [], made[0])) as Peer[]));
      return seen.every((peers) => peers.length === 2 && peers.every((peer) => peer.has_dataplane));
    });
  });

  it("activates a service at its entry and its exit", async () => {
    const [a, b] = hosts as [Host, Host];
    const created = (await call(
      a,
      "createService",
      [{ name: "tcp", target_peer_id: made[1].peer_id, routes: [{ priority: 1, dest_cidr: "10.232.0.0/16" }] }],
      made[0],
    )) as Service;
    serviceId = created.id;
    const states = new Map<string, Service>();
    await until("both halves are active", async () => {
      for (const host of [a, b])
        states.set(host.name, (await call(host, "getService", [created.id], made[0])) as Service);
      return [...states.values()].every((service) => service.state === "active");
    }).catch((error: unknown) => {
      throw new Error(`${String(error)}: ${JSON.stringify([...states.values()])}`);
    });
    expect(states.get(a.name)).toMatchObject({ local_role: "entry", traffic: { pegasus: { flows_open: 0 } } });
    expect(states.get(b.name)).toMatchObject({ local_role: "exit" });
  });

  it("shows the outcome of a connection in the metrics of both hosts", async () => {
    const [a, b] = hosts as [Host, Host];
    const lan = world.name("lan");
    ip(`link add eth1 netns ${a.name} type veth peer name eth0 netns ${lan}`);
    for (const [name, link, address] of [
      [a.name, "eth1", "10.233.0.1"],
      [lan, "eth0", "10.233.0.2"],
    ]) {
      ip(`-n ${name} address add ${address}/24 dev ${link}`);
      ip(`-n ${name} link set ${link} up`);
    }
    ip(`-n ${lan} route add default via 10.233.0.1`);
    // Host b has no route to this address, and reports the failure.
    dial("10.232.0.9", 1);
    await until("both have counted it", async () => {
      const counted = await Promise.all(
        [a, b].map(async (host) => {
          const { value } = parseMetrics((await call(host, "getMetrics", [], made[0])) as string);
          const role = host === a ? "entry" : "exit";
          const labels = { service_id: serviceId, role };
          expect(value("arctic_service_limit_drops_total", labels)).toBe(0);
          expect(value("arctic_flows_at_most")).toBeGreaterThan(0);
          expect(value("arctic_service_connects_total", { ...labels, outcome: "connected" })).toBe(0);
          return value("arctic_service_connects_total", { ...labels, outcome: "unreachable" });
        }),
      );
      return counted.every((count) => count === 1);
    });
    const logged = () =>
      logOf(a)
        .split("\n")
        .find((line) => line.includes('"event":"flow"') && line.includes('"10.232.0.9:80"'));
    expect(await until("the entry has logged it", logged)).toMatch(
      /"source":"10\.233\.0\.2:\d+".*"reset":"connect_unreachable"/,
    );
  });

  it("follows a connection hop by hop, and names the first that fails", async () => {
    const [a, b] = hosts as [Host, Host];
    const trace = async (host: Host, question: TraceRequest) => {
      const { hops } = (await call(host, "trace", [question], made[0])) as Trace;
      return hops.map(({ name, status, text }) => `${name} ${status}: ${text}`);
    };
    const client = { source: "10.233.0.2", protocol: "tcp", port: 80 } as const;
    const carried = [
      /^service ok: tcp takes it by its route any → 10\.232\.0\.0\/16$/,
      /^entry ok/,
      /^link ok/,
      /^exit ok/,
    ];
    const noRoute = await trace(a, { ...client, destination: "10.232.0.9" });
    expect(noRoute).toEqual(
      [...carried, /^destination failing: 10\.232\.0\.9 port 80 is reported as unreachable/].map(matching),
    );

    ip(`-n ${b.name} address add 10.232.0.1/24 dev lo`);
    expect(await trace(a, { ...client, destination: "10.232.0.1" })).toEqual(
      [...carried.slice(0, 3), /^exit failing: b does not allow it/].map(matching),
    );
    expect(await trace(b, { ...client, destination: "10.232.0.1", service_id: serviceId as Service["id"] })).toEqual([
      expect.stringMatching(/^exit failing: the destination 10\.232\.0\.1 is this host itself/),
    ]);
    expect(await trace(a, { ...client, destination: "10.239.0.1" })).toEqual([
      expect.stringMatching(/^service failing: no network or service leads to 10\.239\.0\.1: .* arctic networks add/),
    ]);
  });

  it("reports the path to the other peer, and a firewall that another program has set up", async () => {
    const [a, b] = hosts as [Host, Host];
    const drop = `table inet other { chain in { type filter hook input priority 0; policy drop;
      ct state { established, related } accept; iifname "lo" accept; tcp dport 8080 accept; }; }`;
    execFileSync("ip", ["netns", "exec", b.name, "nft", drop]);
    const reportOf = async (host: Host) => (await call(host, "getReport", ["texts"], made[0])) as Report;
    const { findings = [], texts = [] } = await reportOf(b);
    execFileSync("ip", ["netns", "exec", b.name, "nft", "delete table inet other"]);
    expect(findings).toContainEqual({ part: "tcp", text: expect.stringContaining("on TCP port 61000") });
    expect(texts.find(({ name }) => name === "planned table inet arctic")?.text).toContain("chain veth_return");
    expect(texts.find(({ name }) => name.endsWith(": planned table inet arctic"))?.text).toContain("chain capture");
    expect(texts.find(({ name }) => name === "dataplane log")?.text).toContain("dataplane_started");
    // The loss is unknown until the path has carried enough packets.
    const { links, networks } = await until("the loss is measured", async () => {
      dial("10.232.0.9", 30);
      const report = await reportOf(a);
      return report.links[0]?.loss === undefined ? undefined : report;
    });
    expect(networks).toContainEqual({ link: "eth0", cidr: `${a.address}/24` });
    expect(links).toMatchObject([{ peer_id: made[1].peer_id, rtt_ms: expect.any(Number), loss: expect.any(Number) }]);
  });

  function dial(address: string, times: number): void {
    const command = [process.execPath, "-e", DIAL, address, `${times}`];
    execFileSync("ip", ["netns", "exec", world.name("lan"), ...command], { timeout: 60_000 });
  }

  function logOf(host: Host): string {
    return PROGRAMS.map((program) => cluster.process(host.place, program).output()).join("");
  }

  async function call(
    host: Host,
    method: string,
    args: readonly unknown[],
    auth: Bootstrapped | undefined,
  ): Promise<unknown> {
    host.caller ??= startCaller(host);
    const request: AgentCall = {
      endpoint: "https://127.0.0.1:8080",
      fingerprint: host.fingerprint,
      auth: auth === undefined ? undefined : { clientId: auth.client_id, clientSecret: auth.client_secret },
      method,
      args,
    };
    const answered = once(host.caller, "message");
    host.caller.send(request);
    const [answer] = (await answered) as [AgentAnswer];
    if ("error" in answer) throw new Error(`${method} on ${host.name}: ${answer.error}\n${logOf(host).slice(-3_000)}`);
    return answer.value;
  }

  function startCaller(host: Host): ChildProcess {
    return spawn("ip", ["netns", "exec", host.name, process.execPath, SOURCE, CALL], {
      stdio: ["ignore", "inherit", "inherit", "ipc"],
    });
  }
});

/** Connects and waits for the outcome, because the proxy may accept before it reaches the server. */
const DIAL = `
  const dial = (times) => {
    const socket = require("net").connect(80, process.argv[1]);
    socket.on("error", () => {}).on("close", () => (times > 1 ? dial(times - 1) : process.exit(0))).resume();
  };
  dial(Number(process.argv[2]));
`;

const matching = (pattern: RegExp) => expect.stringMatching(pattern);

function ip(command: string): void {
  execFileSync("ip", command.split(" "));
}
