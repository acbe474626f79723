/** Real programs from Debian. Each runs in a sample of the failures, and the matrix compares when it reacts. */

import type { Child } from "@arctic/testkit/hosts/world.ts";
import { startDatabase, startSshServer } from "@arctic/testkit/sites/servers.ts";
import { addressOf, type Machine, type Sites } from "@arctic/testkit/sites/sites.ts";
import type { FailureName } from "./matrix.ts";
import type { Pair } from "./pair.ts";

export interface Program {
  readonly reaction: string;
  readonly failures: readonly FailureName[];
  /**
   * Starts the program's server and client. Call the returned function after the failure: it resolves
   * when the program reacts.
   */
  start(pair: Pair): Promise<() => Promise<unknown>>;
}

/** The run decides how long to wait. A wait also ends when its process exits. */
const NO_LIMIT = Number.POSITIVE_INFINITY;

export const PROGRAMS: readonly Program[] = [
  {
    reaction: "PostgreSQL frees a dead client's lock",
    failures: ["client/power-loss", "entry/power-loss"],
    start: async ({ sites, client, server }) => {
      await startDatabase(sites, server);
      const lock = "select 'locked', pg_advisory_lock(1);";
      const holder = sites.start(client, ...psql([server]));
      holder.process.stdin?.write(`${lock}\n`);
      await holder.waitFor(/^locked/m);
      return () => sites.start(server, ...psql([server]), "-c", lock).waitFor(/^locked/m, NO_LIMIT);
    },
  },
  {
    reaction: "psql falls back to the second server",
    failures: ["server/process-stops"],
    start: async ({ sites, client, server }) => {
      await Promise.all([startDatabase(sites, server), startDatabase(sites, "standby")]);
      const query = [...psql([server, "standby"]), "-c", "select 'answered'"];
      await sites.inside(client, ...query);
      const later = ["sh", "-c", 'sleep 2; exec "$@"', "sh", ...query];
      return () => sites.start(client, ...later).waitFor(/^answered/m, NO_LIMIT);
    },
  },
  {
    reaction: "HAProxy marks the server as down",
    failures: ["server/process-stops", "server/power-loss", "exit/power-loss", "wan/power-loss"],
    start: async ({ sites, client, server }) => {
      const configuration = await sites.file(
        `${client}-haproxy.cfg`,
        `listen checked
          bind 127.0.0.1:80
          timeout connect 3s
          timeout client 1m
          timeout server 1m
          option log-health-checks
          server first ${addressOf(server)}:7000 check inter 2s\n`,
      );
      const haproxy = sites.start(client, "/usr/sbin/haproxy", "-db", "-n", "10", "-f", configuration);
      await haproxy.waitFor(/check passed/);
      return () => haproxy.waitFor(/is DOWN/, NO_LIMIT);
    },
  },
  {
    reaction: "OpenSSH ends its session",
    failures: ["server/reboot", "server/power-loss", "entry/process-stops", "exit/reboot", "wan/reboot"],
    start: async (pair) => {
      const ssh = await startSsh(pair);
      return () => ssh.ended;
    },
  },
  {
    reaction: "Mosquitto publishes a dead client's will",
    failures: ["client/process-stops", "client/power-loss"],
    start: async ({ sites, client, server }) => {
      await startBroker(sites, server);
      const watcher = await subscribe(sites, server, server, []);
      await subscribe(sites, client, server, ["-k", "5", "--will-topic", "news", "--will-payload", "gone"]);
      return () => watcher.waitFor(/^gone$/m, NO_LIMIT);
    },
  },
  {
    reaction: "Mosquitto's subscriber gets the next message",
    failures: ["entry/reboot", "exit/all-processes-stop", "wan/address-moves"],
    start: async ({ sites, client, server }) => {
      await startBroker(sites, server);
      const subscriber = await subscribe(sites, client, server, ["-k", "600"]);
      return async () => {
        await sites.inside(server, "mosquitto_pub", "-h", addressOf(server), "--retain", "-t", "news", "-m", "next");
        await subscriber.waitFor(/^next$/m, NO_LIMIT);
      };
    },
  },
];

function psql(hosts: readonly Machine[]): string[] {
  return ["psql", "-XAt", `host=${hosts.map(addressOf).join()} user=app dbname=postgres connect_timeout=30`];
}

/** Opens a session without a shell. */
async function startSsh({ sites, client, server }: Pair): Promise<Child> {
  const login = await startSshServer(sites, server);
  const keepalives = ["-oServerAliveInterval=3", "-oServerAliveCountMax=5"];
  const ssh = sites.start(client, "ssh", "-vN", ...login, ...keepalives, `root@${addressOf(server)}`);
  await ssh.waitFor(/Entering interactive session/);
  return ssh;
}

async function startBroker(sites: Sites, machine: Machine): Promise<void> {
  const configuration = await sites.file(`${machine}-mosquitto.conf`, "listener 1883\nallow_anonymous true\n");
  await sites.start(machine, "/usr/sbin/mosquitto", "-c", configuration).waitFor(/running/);
}

async function subscribe(sites: Sites, machine: Machine, broker: Machine, flags: readonly string[]): Promise<Child> {
  const command = ["stdbuf", "-oL", "mosquitto_sub", "-d", "-h", addressOf(broker), "-t", "news", ...flags];
  const subscriber = sites.start(machine, ...command);
  await subscriber.waitFor(/Subscribed/);
  return subscriber;
}
