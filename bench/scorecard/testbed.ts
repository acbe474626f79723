/** Two sites at the ends of an emulated path, joined by one contender. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { poll } from "@arctic/testkit/base/poll.ts";
import type { EmulatedLine, Line } from "@arctic/testkit/hosts/emulated-line.ts";
import { arcticGateways, plainRouters } from "@arctic/testkit/sites/gateways.ts";
import type { NewSites } from "@arctic/testkit/sites/jobs.ts";
import { addressOf, emulateUplink, LANS, type Sites, shell, UPLINKS, wireUp } from "@arctic/testkit/sites/sites.ts";
import { startKcptun } from "./kcptun.ts";
import { CLIENT, SERVER, startWebServer } from "./servers.ts";

export type Contender = { readonly name: string } & (
  | { readonly kind: "routers" | "bbr" | "kcptun" }
  /** Without a checkout, this tree runs. */
  | { readonly kind: "arctic"; readonly checkout?: string }
);

interface EmulatedPath {
  readonly line: Line;
}

/** The maximum TCP receive and send buffers: Debian 12's defaults, and the values of a tuned host. */
const BUFFERS = { stock: [6 << 20, 4 << 20], tuned: [64 << 20, 64 << 20] } as const;
const NEIGHBOUR_PORT = "5201";

export class Testbed {
  readonly sites: Sites;
  readonly path: EmulatedPath;
  readonly line: EmulatedLine;
  /** The URL at which the client reaches the server's files. */
  readonly webServer: string;

  private constructor(sites: Sites, path: EmulatedPath, line: EmulatedLine, webServer: string) {
    this.sites = sites;
    this.path = path;
    this.line = line;
    this.webServer = webServer;
  }

  /** Resolves when the client reaches the server. */
  static async open(newSites: NewSites, path: EmulatedPath, contender: Contender): Promise<Testbed> {
    const sites = await newSites(1, ["line"]);
    await wireUp(sites, 1);
    // The path comes first, because a connection that has seen a shorter round trip remembers it.
    const line = await emulateUplink(sites, path.line);
    await disableArp(sites);
    for (const host of [CLIENT, SERVER] as const) await configureTcp(sites, host, contender.kind === "bbr");
    await startWebServer(sites);
    const testbed = new Testbed(sites, path, line, `http://${await connect(sites, path, contender)}`);
    await poll(90_000, () =>
      testbed.run(`curl --silent --fail --max-time 5 --head ${testbed.webServer}/endless`).then(
        () => undefined,
        () => `no connection passes ${contender.name}`,
      ),
    );
    return testbed;
  }

  /** Runs a command of bash on the client, and returns its output. Rejects if it fails, or if `signal` ends it. */
  async run(command: string, signal?: AbortSignal): Promise<string> {
    const argv = ["netns", "exec", this.sites.name(CLIENT), "bash", "-c", `exec 2>&1; ${command}`];
    const child = spawn("ip", argv, { stdio: ["ignore", "pipe", "ignore"], detached: true });
    const killGroup = (): void => {
      if (child.pid !== undefined && child.exitCode === null) process.kill(-child.pid, "SIGKILL");
    };
    signal?.addEventListener("abort", killGroup);
    const [output] = await Promise.all([child.stdout.toArray(), once(child, "close")]);
    signal?.removeEventListener("abort", killGroup);
    const text = Buffer.concat(output).toString();
    if (child.exitCode !== 0) throw new Error(`${command} failed:\n${text.slice(-500)}`);
    return text;
  }

  /** Starts an endless CUBIC download from the provider to the client's site. */
  async startNeighbour(): Promise<void> {
    await this.sites
      .start("entry", "iperf3", "--server", "--forceflush", "-i0", "-p", NEIGHBOUR_PORT)
      .waitFor(/listening/);
    const flags = ["--congestion", "cubic", "--time", "0", "-i0", "-p", NEIGHBOUR_PORT];
    this.sites.start("wire", "iperf3", "--client", addressOf("entry"), ...flags);
  }

  async neighbourBytes(): Promise<number> {
    const sockets = await this.sites.inside("entry", "ss", "-Htin", "sport", NEIGHBOUR_PORT);
    return [...sockets.matchAll(/bytes_received:(\d+)/g)].reduce((sum, [, bytes]) => sum + Number(bytes), 0);
  }
}

/** Joins the sites, and returns the address that leads to the web server. */
async function connect(sites: Sites, { line }: EmulatedPath, contender: Contender): Promise<string> {
  if (contender.kind === "arctic") await arcticGateways(sites, contender.checkout).connect();
  else await plainRouters(sites).connect();
  if (contender.kind !== "kcptun") return addressOf(SERVER);
  const listens = `${LANS.entry}.1:80`;
  await startKcptun(sites, line, {
    entry: { host: "entry", listens },
    exit: { host: "exit", address: addressOf("exit") },
    target: `${addressOf(SERVER)}:80`,
  });
  return listens;
}

/** A WAN path has no ARP. With ARP, a burst of loss could make the other end unreachable. */
async function disableArp(sites: Sites): Promise<void> {
  const macOf = async (place: "entry" | "wire", link: string): Promise<string> =>
    (await sites.inside(place, "cat", `/sys/class/net/${link}/address`)).trim();
  const provider = await macOf("wire", "wan-entry");
  const site = await macOf("entry", "eth0");
  await shell(sites, "entry", `ip neighbour replace ${UPLINKS.entry}.1 lladdr ${provider} dev eth0`);
  await shell(sites, "wire", `ip neighbour replace ${addressOf("entry")} lladdr ${site} dev wan-entry`);
}

/** A route chooses the congestion control, whatever this machine's default is. */
async function configureTcp(sites: Sites, host: typeof CLIENT | typeof SERVER, isTuned: boolean): Promise<void> {
  const [receive, send] = BUFFERS[isTuned ? "tuned" : "stock"];
  await shell(
    sites,
    host,
    `ip route replace default via ${addressOf(host).replace(/\d+$/, "1")} congctl ${isTuned ? "bbr" : "cubic"}`,
    `sysctl -qw net.ipv4.tcp_rmem="4096 131072 ${receive}" net.ipv4.tcp_wmem="4096 16384 ${send}"`,
  );
}
