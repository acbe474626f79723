/**
 * One gateway: a real agent in this process, with TLS and SQLite, and a scripted data plane that receives its plans.
 */
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import type { ServerResponse } from "node:http";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { type Client, createClient } from "@arctic/client";
import {
  reportWith,
  type ScriptedDataplane,
  startScriptedDataplane,
} from "@arctic/testkit/doubles/scripted-dataplane.ts";
import type { Clock } from "../../packages/agent/src/base/host/clock.ts";
import { type Agent, type AgentConfig, createAgent } from "../../packages/agent/src/index.ts";
import type { PeerId } from "../../packages/core/src/index.ts";

const REQUEST_CHANNEL = "http.server.request.start";

interface Running {
  readonly agent: Agent;
  readonly client: Client;
}

export class Site {
  readonly name: string;
  readonly stateDir: string;
  readonly clock: Clock;
  /** How far this site's clock is ahead. */
  skewMs = 0;
  /** If true, only the site's own operator reaches the agent. */
  isBehindNat = false;
  readonly #socketPath: string;
  readonly #dataplane: ScriptedDataplane;
  /** Holds the site's port while the agent is stopped, so that no other test can take the port. */
  readonly #forwarder = createServer({ noDelay: true }, (socket) => this.#forward(socket));
  #running: Running | undefined;
  #lastPeerId: PeerId | undefined;

  /** @param lanAddress the gateway's address in its LAN, with the prefix length. */
  constructor(name: string, lanAddress: string, folder: string, clock: Clock) {
    this.name = name;
    this.stateDir = join(folder, "current", name);
    this.clock = {
      ...clock,
      now: () => clock.now() + this.skewMs,
      every: (ms, callback) => repeat(clock, ms, callback),
    };
    this.#socketPath = join(folder, `${name}.sock`);
    this.#dataplane = startScriptedDataplane(this.#socketPath, reportWith([lanAddress]));
    this.#dataplane.devicePort = 51_820;
    subscribe(REQUEST_CHANNEL, this.#setDateHeader);
  }

  get address(): string {
    return `127.0.0.1:${(this.#forwarder.address() as AddressInfo).port}`;
  }

  /** The agent's API over plain HTTP, because TLS handshakes would take most of a command's time. */
  get url(): string {
    return urlOf(this.#requireRunning().agent);
  }

  /** The agent's API over TLS, also behind NAT. */
  get localUrl(): string {
    return this.url.replace("http:", "https:");
  }

  /** The id of the site's present host, or of its last host if the agent is stopped. */
  get peerId(): PeerId {
    return (this.#running?.agent.status().peerId ?? this.#lastPeerId) as PeerId;
  }

  get isRunning(): boolean {
    return this.#running !== undefined;
  }

  /** The client through which the test observes the agent. */
  get client(): Client {
    return this.#requireRunning().client;
  }

  /** The device keys in the data plane's plan. `undefined` until the agent has sent a plan. */
  get admittedKeys(): string[] | undefined {
    const { plan } = this.#dataplane;
    return plan && (plan.access?.devices?.peers ?? []).map(({ public_key }) => public_key);
  }

  async start(): Promise<void> {
    if (this.isRunning) return;
    if (!this.#forwarder.listening) await once(this.#forwarder.listen(0, "127.0.0.1"), "listening");
    this.#dataplane.plan = undefined;
    const agent = createAgent(this.#config(), { clock: this.clock, writeLog: () => {} });
    await agent.start();
    const client = createClient({
      endpoints: [urlOf(agent)],
      auth: { type: "recovery", token: readFileSync(join(this.stateDir, "recovery.token"), "utf8").trim() },
      timeoutMs: 90_000,
    });
    this.#running = { agent, client };
  }

  async stop(): Promise<void> {
    const running = this.#running;
    this.#lastPeerId = this.peerId;
    this.#running = undefined;
    running?.client.close();
    await running?.agent.stop();
  }

  /** Releases the sockets of a stopped site. */
  close(): void {
    unsubscribe(REQUEST_CHANNEL, this.#setDateHeader);
    this.#forwarder.close();
    this.#dataplane.close();
  }

  /** Clients adjust their clocks to the Date header, and by default Node fills that header from the real clock. */
  readonly #setDateHeader = (message: unknown): void => {
    const { socket, response } = message as { socket: Socket; response: ServerResponse };
    if (socket.localPort === this.#running?.agent.status().port)
      response.setHeader("Date", new Date(this.clock.now()).toUTCString());
  };

  #requireRunning(): Running {
    if (this.#running === undefined) throw new Error(`the agent of ${this.name} is stopped`);
    return this.#running;
  }

  #config(): AgentConfig {
    return {
      apiPort: 0,
      apiHost: "127.0.0.1",
      stateDir: this.stateDir,
      licenseRootsPath: undefined,
      dataplaneSocket: this.#socketPath,
      advertise: [this.address],
      heartbeatEveryMs: 30_000,
      logFormat: "json",
      logLevel: "error",
      allowLoopbackPeers: true,
      plainHttp: true,
      signInHost: "127.0.0.1",
      signInPort: 0,
    };
  }

  #forward(outer: Socket): void {
    if (this.#running === undefined || this.isBehindNat) {
      outer.destroy();
      return;
    }
    const inner = connect({ host: "127.0.0.1", port: this.#running.agent.status().port, noDelay: true });
    outer.on("error", () => inner.destroy()).pipe(inner);
    inner.on("error", () => outer.destroy()).pipe(outer);
  }
}

function urlOf(agent: Agent): string {
  return `http://127.0.0.1:${agent.status().port}`;
}

function repeat(clock: Clock, intervalMs: number, callback: () => void): () => void {
  const fire = (): void => {
    cancel = clock.after(intervalMs, fire);
    callback();
  };
  let cancel = clock.after(intervalMs, fire);
  return () => cancel();
}
