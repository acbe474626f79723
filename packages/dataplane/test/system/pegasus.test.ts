import { execFileSync } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { sampleOrAll } from "@arctic/testkit/base/repeats.ts";
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import type { PegasusPlan, PegasusService } from "../../src/pegasus/contract.ts";
import { endWorkers } from "../../src/pegasus/workers/start-pegasus.ts";
import { hostProgram } from "./pegasus/bundle-host.ts";
import type { Fetched } from "./pegasus/traffic.ts";
import {
  ADDRESSES,
  callerOf,
  createWorld,
  INTERFACE_CAPTURE_PORT,
  LINK_PORT,
  missingCapability,
  type Place,
  type RemotePegasus,
  startRemotePegasus,
  type World,
} from "./pegasus/world.ts";

const missing = await missingCapability();

const PEER_A = "peer_01ARZ3NDEKTSV4RRFFQ69G5FAA";
const PEER_B = "peer_01ARZ3NDEKTSV4RRFFQ69G5FAB";
const PLAIN = "svc_01ARZ3NDEKTSV4RRFFQ69G5FA1";
const TRANSPARENT = "svc_01ARZ3NDEKTSV4RRFFQ69G5FA2";
const OWN_INTERFACE = "svc_01ARZ3NDEKTSV4RRFFQ69G5FA3";
const LIMITED = "svc_01ARZ3NDEKTSV4RRFFQ69G5FA4";
const MEGABYTE = 1024 * 1024;

type Changes = Partial<Omit<PegasusService, "serviceId" | "role" | "peerId">>;

/** The services, for the entry or the exit. */
const SERVICES: Readonly<Record<string, Changes>> = {
  [PLAIN]: { routes: [route(1, { dest_cidr: "10.71.3.0/24" }), route(2, { dest_cidr: "fd71:3::/64" })] },
  [TRANSPARENT]: {
    fullyTransparent: true,
    routes: [
      route(1, { dest_cidr: "10.71.3.128/25" }),
      route(2, { dest_cidr: "fd71:3::/65", source_cidr: "fd71:1::2/128" }),
    ],
  },
  [OWN_INTERFACE]: { interface: { networks: ["10.71.1.0/24"] } },
  [LIMITED]: { limitBps: 20e6, routes: [route(1, { dest_cidr: "10.71.3.64/32" })] },
};

function route(route_id: number, cidrs: { source_cidr?: string; dest_cidr?: string }) {
  return { route_id, priority: 0, ...cidrs };
}

for (const workers of sampleOrAll([2, 1]))
  describeUnlessMissing(
    missing,
    `Pegasus between two hosts with ${workers === 1 ? "one worker" : "two workers"} each`,
    () => {
      let world: World;
      let folder: string;
      let program: string;
      let a: RemotePegasus;
      let b: RemotePegasus;
      let client: ReturnType<typeof callerOf>;
      /** The workers of a parent that was killed before the first test. */
      let orphans: readonly number[];

      const start = (place: Place, state: string = place) =>
        startRemotePegasus(world, place, { program, stateDir: path.join(folder, state), workers });
      const planOf = (side: "a" | "b", services: Readonly<Record<string, Changes>>): PegasusPlan => {
        const [peerId, address, tlsFingerprint] =
          side === "a" ? [PEER_B, ADDRESSES.b, b.tlsFingerprint] : [PEER_A, ADDRESSES.a, a.tlsFingerprint];
        return {
          peers: [{ peerId, addresses: [address[4], address[6]], port: LINK_PORT, tlsFingerprint }],
          clusterPorts: [LINK_PORT],
          services: Object.entries(services).map(([serviceId, changes]) => ({
            serviceId,
            role: side === "a" ? "entry" : "exit",
            peerId,
            fullyTransparent: false,
            limitBps: 0,
            routes: [],
            ...changes,
            ...(side === "a" && changes.interface !== undefined
              ? { interface: { ...changes.interface, capturePort: INTERFACE_CAPTURE_PORT } }
              : {}),
          })),
        };
      };
      const apply = async (services: Readonly<Record<string, Changes>>) => {
        await Promise.all([a.apply(planOf("a", services)), b.apply(planOf("b", services))]);
      };
      const fetch = async (host: string, port: number, up: number, down: number) =>
        (await client("fetch", { host, port, up, down })) as Fetched;
      const countsOf = async (pegasus: RemotePegasus, serviceId: string) => {
        const counts = (await pegasus.counters()).services.find((service) => service.serviceId === serviceId);
        if (counts === undefined) throw new Error(`${serviceId} is not counted`);
        return counts;
      };
      /** Waits until the links of every worker are up. */
      const untilLinked = async () => {
        for (let waited = 0; ; waited += 50) {
          const { links } = await a.counters();
          if ((links[0]?.open ?? 0) >= 2 * workers) return;
          if (waited > 60_000) throw new Error(`links: ${JSON.stringify(links)}`);
          await sleep(50);
        }
      };

      beforeAll(async () => {
        folder = mkdtempSync(path.join(tmpdir(), "pegasus-system-"));
        program = await hostProgram(folder);
        world = await createWorld();
        a = await start("a");
        b = await start("b");
        const orphaned = await start("client", "orphaned");
        orphans = workersOf(orphaned.pid);
        process.kill(orphaned.pid, "SIGKILL");
        client = callerOf(world.spawn("client", "./traffic.ts"));
        const server = callerOf(world.spawn("server", "./traffic.ts"));
        for (const port of [9000, 9100]) await server("serve", port);
        await apply(SERVICES);
        await untilLinked();
      });
      beforeEach(() => apply(SERVICES));
      afterAll(async () => {
        await world?.remove();
        rmSync(folder, { recursive: true, force: true });
      });

      test.each([4, 6] as const)("it carries and counts bytes over IPv%i", async (family) => {
        const before = {
          a: await countsOf(a, family === 4 ? PLAIN : TRANSPARENT),
          b: await countsOf(b, family === 4 ? PLAIN : TRANSPARENT),
        };
        const fetched = await fetch(ADDRESSES.server[family], 9000, 20 * MEGABYTE, 30 * MEGABYTE);
        expect(fetched).toMatchObject({ isUpWhole: true, isDownWhole: true });
        const after = {
          a: await countsOf(a, family === 4 ? PLAIN : TRANSPARENT),
          b: await countsOf(b, family === 4 ? PLAIN : TRANSPARENT),
        };
        for (const side of ["a", "b"] as const) {
          expect(after[side].flowsTotal - before[side].flowsTotal).toBe(1);
          expect(after[side].bytesIn - before[side].bytesIn).toBeGreaterThanOrEqual(20 * MEGABYTE);
          expect(after[side].bytesOut - before[side].bytesOut).toBeGreaterThanOrEqual(30 * MEGABYTE);
        }
      });

      test("both ends of every link have buffers above the host's limits", () => {
        for (const { pid } of [a, b]) {
          const ss = ["ss", "-Htm", "state", "established", `( sport = :${LINK_PORT} or dport = :${LINK_PORT} )`];
          const sockets = execFileSync("nsenter", [`--net=/proc/${pid}/ns/net`, ...ss], { encoding: "utf8" });
          expect(new Set(sockets.match(/[rt]b\d+/g))).toEqual(new Set(["rb67108864", "tb67108864"]));
        }
      });

      test("without transparency, the server sees the exit's address", async () => {
        expect((await fetch(ADDRESSES.server[4], 9000, 10, 10)).remote).toBe("10.71.3.1");
      });

      test.each(["10.71.3.200", "fd71:3::2"])(
        "the server at %s sees the client's own address and port with it",
        async (host) => {
          const fetched = await fetch(host, 9000, 1000, 1000);
          expect(fetched.remote).toBe(host.includes(":") ? ADDRESSES.client[6] : ADDRESSES.client[4]);
          expect(fetched.remotePort).toBe(fetched.localPort);
        },
      );

      test("connections captured on a service's interface use that service", async () => {
        const before = await countsOf(b, OWN_INTERFACE);
        expect(await fetch(ADDRESSES.server[4], 9100, 1000, 1000)).toMatchObject({
          isUpWhole: true,
          isDownWhole: true,
        });
        expect((await countsOf(b, OWN_INTERFACE)).flowsTotal - before.flowsTotal).toBe(1);
      });

      test.each(["a", "b"] as const)(
        "the links use BBR on %s, and its other connections what the host uses",
        async (place) => {
          await client("hold", { key: place, host: ADDRESSES.server[4], port: 9000 });
          const listing = execFileSync("ip", ["netns", "exec", world.namespaces[place], "ss", "-HtinO"], {
            encoding: "utf8",
          });
          const controls = (isLink: boolean) =>
            listing.split("\n").flatMap((line) => {
              const used = /\b(bbr|reno)\b/.exec(line)?.[0];
              return used === undefined || line.includes(`:${LINK_PORT} `) !== isLink ? [] : [used];
            });
          expect([new Set(controls(true)), new Set(controls(false))]).toEqual([new Set(["bbr"]), new Set(["reno"])]);
        },
      );

      test("the client is reset if the destination refuses, and both hosts report it", async () => {
        await expect(fetch(ADDRESSES.server[4], 9999, 10, 10)).rejects.toThrow("ECONNRESET");
        expect((await countsOf(a, PLAIN)).lastRefusal).toContain("10.71.3.2:9999: the destination refused");
        expect((await countsOf(b, PLAIN)).lastRefusal).toContain("10.71.3.2 port 9999 refused");
      });

      test("the exit denies flows to its own host and reports the reason", async () => {
        await expect(fetch("10.71.3.1", LINK_PORT, 10, 10)).rejects.toThrow("ECONNRESET");
        expect((await countsOf(b, PLAIN)).lastRefusal).toBe(
          `the destination 10.71.3.1 is this host itself, and port ${LINK_PORT} is the cluster's own: exit_allow_host there opens it`,
        );
      });

      test("a connection that no route covers is reset and counted", async () => {
        const before = (await a.counters()).unmatched?.flows ?? 0;
        await expect(fetch("198.51.100.1", 80, 10, 10)).rejects.toThrow("ECONNRESET");
        expect(await a.counters()).toMatchObject({ unmatched: { flows: before + 1 } });
      });

      test("its workers have their own user id and one capability, and cannot gain more", () => {
        const pids = workersOf(a.pid);
        expect(pids.length).toBe(workers);
        for (const pid of pids) {
          const status = readFileSync(`/proc/${pid}/status`, "utf8");
          expect(status).toMatch(/^Uid:\t60961\t60961\t60961\t60961$/m);
          expect(status).toMatch(/^CapInh:\t0{16}\n(Cap(Prm|Eff|Bnd):\t0{12}2000\n){3}CapAmb:\t0{16}$/m);
          for (const thread of readdirSync(`/proc/${pid}/task`)) {
            const own = readFileSync(`/proc/${pid}/task/${thread}/status`, "utf8");
            expect(own).toMatch(/^Uid:\t60961\t60961\t60961\t60961$/m);
            expect(own).toMatch(/^CapPrm:\t0{12}[02]000$/m);
            expect(own).toMatch(/^NoNewPrivs:\t1$/m);
          }
        }
      });

      test.each(["up", "down"])("it enforces a limit %s", async (direction) => {
        // Only one worker carries the flow, so it must get the other workers' shares.
        const mbps = 20;
        const total = (mbps / 8) * 4e6;
        const { tookMs } = await fetch(
          "10.71.3.64",
          9000,
          direction === "up" ? total : 0,
          direction === "down" ? total : 0,
        );
        const measured = (total * 8) / 1000 / tookMs;
        // A busy machine may carry less than the limit, but never more.
        expect(measured).toBeLessThan(mbps * 1.1);
      });

      test("a plan without a service resets the flows of that service only", async () => {
        await client("hold", { key: "plain", host: ADDRESSES.server[4], port: 9000 });
        await client("hold", { key: "transparent", host: "10.71.3.200", port: 9000 });
        const { [TRANSPARENT]: _, ...others } = SERVICES;
        await apply(others);
        expect(await client("outcome", "transparent")).toBe("ECONNRESET");
        expect(await client("speak", "plain")).toBe(true);
        await apply(SERVICES);
        expect(await client("speak", "plain")).toBe(true);
      });

      test("a service that refuses resets its flows and reports the reason", async () => {
        await apply({ ...SERVICES, [PLAIN]: { ...SERVICES[PLAIN], refuse: "the license is suspended" } });
        await expect(fetch(ADDRESSES.server[4], 9000, 10, 10)).rejects.toThrow("ECONNRESET");
        expect((await countsOf(a, PLAIN)).lastRefusal).toBe("the license is suspended");
        await apply(SERVICES);
        expect(await fetch(ADDRESSES.server[4], 9000, 10, 10)).toMatchObject({ isDownWhole: true });
      });

      test("an exit denies flows of services that are not in its plan", async () => {
        const { [PLAIN]: _, ...others } = SERVICES;
        await b.apply(planOf("b", others));
        await expect(fetch(ADDRESSES.server[4], 9000, 10, 10)).rejects.toThrow("ECONNRESET");
        expect((await countsOf(a, PLAIN)).lastRefusal).toContain("the exit did not admit the flow");
        await apply(SERVICES);
      });

      test("after an outage of 12 s, only flows that the plan has dropped are reset", async () => {
        const keys = Array.from({ length: 20 }, (_, at) => `outage ${at}`);
        for (const key of keys) await client("hold", { key, host: ADDRESSES.server[4], port: 9000 });
        await client("hold", { key: "dropped", host: "10.71.3.200", port: 9000 });
        const nft = (rules: string) => execFileSync("ip", ["netns", "exec", world.namespaces.b, "nft", rules]);
        nft("table inet cut { chain cut { type filter hook prerouting priority raw; iifname wan0 drop; }; }");
        const spoken = Promise.all(keys.map((key) => client("speak", key)));
        const { [TRANSPARENT]: _, ...others } = SERVICES;
        await b.apply(planOf("b", others));
        await sleep(12_000);
        nft("delete table inet cut");
        expect(await spoken).toEqual(keys.map(() => true));
        expect(await client("outcome", "dropped")).toBe("ECONNRESET");
      });

      test("a killed worker is replaced with the same plan, and its counts remain", async () => {
        await client("hold", { key: "cut", host: ADDRESSES.server[4], port: 9000 });
        const before = await countsOf(a, PLAIN);
        const killed = workersOf(a.pid);
        for (const pid of killed) process.kill(pid, "SIGKILL");
        expect(await client("outcome", "cut")).toBe("ECONNRESET");
        await expect.poll(() => workersOf(a.pid).filter((pid) => !killed.includes(pid))).toHaveLength(workers);
        await untilLinked();
        expect(workersOf(a.pid)).not.toContain(killed[0]);
        expect(await fetch(ADDRESSES.server[4], 9000, 1000, 1000)).toMatchObject({
          isUpWhole: true,
          isDownWhole: true,
        });
        const after = await countsOf(a, PLAIN);
        expect(after.flowsTotal).toBeGreaterThan(before.flowsTotal);
        expect(after.bytesIn).toBeGreaterThan(before.bytesIn);
        // The client may see the end of its connection before the worker has closed the flow.
        await expect.poll(async () => (await countsOf(a, PLAIN)).flowsOpen).toBe(0);
      });

      test("clients are reset while the other host is down, and served when it is back", async () => {
        await b.stop(0);
        await expect(fetch(ADDRESSES.server[4], 9000, 10, 10)).rejects.toThrow("ECONNRESET");
        expect((await countsOf(a, PLAIN)).lastRefusal).toContain(`no link to ${PEER_B}`);
        b = await start("b");
        await apply(SERVICES);
        expect(await fetch(ADDRESSES.server[4], 9000, 10, 10)).toMatchObject({ isDownWhole: true });
      });

      test("when it stops, it accepts no new flows and waits for open ones", async () => {
        await client("hold", { key: "draining", host: ADDRESSES.server[4], port: 9000 });
        const stopped = a.stop(100_000);
        await expect.poll(() => fetch(ADDRESSES.server[4], 9000, 10, 10).then(() => "served", String)).toMatch(/ECONN/);
        expect(await client("speak", "draining")).toBe(true);
        await client("endAll", null);
        expect(await client("outcome", "draining")).toBe("closed");
        await stopped;
        expect(workersOf(a.pid)).toEqual([]);
        a = await start("a");
      });

      test.each(["a", "b"] as const)(
        "if %s is killed and started again, open flows continue under the next plan, and new ones use its new workers",
        async (place) => {
          const keys = Array.from({ length: 100 }, (_, at) => `${place} ${at}`);
          for (const key of keys) await client("hold", { key, host: ADDRESSES.server[4], port: 9000 });
          await client("hold", { key: "dropped", host: "10.71.3.200", port: 9000 });
          const download = fetch("10.71.3.64", 9000, 0, (20e6 / 8) * 3);
          const { pid } = place === "a" ? a : b;
          const former = workersOf(pid);
          process.kill(pid, "SIGKILL");
          const next = await start(place);
          if (place === "a") a = next;
          else b = next;
          await apply(SERVICES);
          expect(await fetch(ADDRESSES.server[4], 9000, 1000, 1000)).toMatchObject({ isDownWhole: true });
          expect(await Promise.all(keys.map((key) => client("speak", key)))).toEqual(keys.map(() => true));
          expect(await download).toMatchObject({ isDownWhole: true });
          await untilLinked();

          const { [TRANSPARENT]: _, ...others } = SERVICES;
          await next.apply(planOf(place, others));
          expect(await client("outcome", "dropped")).toBe("ECONNRESET");
          expect(former.every(isAlive)).toBe(true);
          await next.apply(planOf(place, {}));
          await untilExited(former);
          expect(await Promise.all(keys.map((key) => client("outcome", key)))).toEqual(keys.map(() => "ECONNRESET"));
        },
      );

      test("its workers exit if their parent is killed and does not return, or on request", async () => {
        expect(orphans.length).toBe(workers);
        await untilExited(orphans);
        const pids = workersOf(a.pid);
        process.kill(a.pid, "SIGKILL");
        await endWorkers(path.join(folder, "a"), { info() {}, warn() {}, error() {} });
        await untilExited(pids);
        expect(pids.length).toBe(workers);
      });
    },
  );

async function untilExited(pids: readonly number[]): Promise<void> {
  for (let waited = 0; pids.some(isAlive); waited += 20) {
    if (waited > 60_000) throw new Error("a worker does not exit");
    await sleep(20);
  }
}

function workersOf(parent: number): number[] {
  return readdirSync("/proc")
    .filter((name) => /^\d+$/.test(name))
    .map(Number)
    .filter((pid) => parentOf(pid) === parent);
}

function parentOf(pid: number): number | undefined {
  try {
    return Number(/^PPid:\t(\d+)$/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]);
  } catch {
    return undefined;
  }
}

function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
}
