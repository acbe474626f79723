/**
 * `npm run compare -- reports --screenshots` regenerates the screenshots in docs/images. It runs a real cluster through
 * a few minutes in the life of a company: people enrol laptops, an uplink fails briefly, and operators make changes.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { withCleanup } from "@arctic/testkit/base/cleanup.ts";
import { makeHosts, type World } from "@arctic/testkit/hosts/world.ts";
import { PUBLIC_CLIENT_ID } from "@arctic/testkit/sign-in/identity-provider.ts";
import { type Call, callsTo } from "../networks/sites.ts";
import type { Screenshot } from "./browser.ts";
import { formCompany, HOSTS, LAPTOPS, lanAddressOf, type RunArctic, SITES, type Site, wireCompany } from "./company.ts";

const FILES = lanAddressOf("paris", 10);
const ERP = lanAddressOf("paris", 11);
const GIT = lanAddressOf("berlin", 10);
const BACKUP = lanAddressOf("lisbon", 12);
const PAGE_URL = "http://127.0.0.1:8443";
/** The first accounts have laptops that connect. The page Traffic shows the first two names. */
const ACCOUNTS = ["anna", "ben", ...Array.from({ length: 12 }, (_, at) => `staff${at}`)];
const OUTAGE_MS = 50_000;
const BETWEEN_CHANGES_MS = 15_000;

const SETUP = [
  `networks add ${lanAddressOf("paris", 0)}/24 --peer paris`,
  ...SITES.slice(1).map((site) => `networks add ${lanAddressOf(site, 0)}/24 --peer ${site} --group branches`),
  `names add files ${FILES}`,
  `names add erp ${ERP}`,
  `names add git ${GIT}`,
  "access allow --name office --from branches --to paris --ports smb,https",
  "access allow --name git --from montreal,lisbon --to git --ports ssh",
  "access allow --name support --from paris --to branches --ports rdp,ping",
  "access allow --name staff --from staff --to files,erp --ports smb,https",
];

/** The overview lists these changes, with their operators. */
const CHANGES = [
  ["netops", `names add backup ${BACKUP}`],
  ["netops", "access allow --name backup --from paris --to backup --ports ssh"],
  ["helpdesk", "devices add scanner-2 --peer paris"],
  ["netops", "access update git --ports ssh,https"],
  ["helpdesk", "devices update scanner-2 --group warehouse"],
] as const;

/** Steady downloads. The client is the machine `host` in the site's LAN. */
const DOWNLOADS: readonly { site: Site; host: number; server: string; port: number; kbit: number; count: number }[] = [
  { site: "lisbon", host: 104, server: FILES, port: 445, kbit: 1150, count: 3 },
  { site: "berlin", host: 131, server: FILES, port: 445, kbit: 2900, count: 4 },
  { site: "berlin", host: 104, server: ERP, port: 443, kbit: 610, count: 11 },
  { site: "lisbon", host: 117, server: ERP, port: 443, kbit: 740, count: 7 },
  { site: "montreal", host: 104, server: ERP, port: 443, kbit: 1300, count: 9 },
  { site: "montreal", host: 131, server: GIT, port: 22, kbit: 1600, count: 2 },
];

/** Sends each client as many bytes a second as that client asks for. */
const SERVER = `
import socketserver, threading, time
class Download(socketserver.StreamRequestHandler):
    def handle(self):
        rate = int(self.rfile.readline())
        while True:
            self.request.sendall(bytes(rate // 5))
            time.sleep(0.2)
socketserver.TCPServer.request_queue_size = 64
for port in (22, 443, 445):
    threading.Thread(target=socketserver.ThreadingTCPServer(("", port), Download).serve_forever).start()
print("ready", flush=True)`;

const CLIENT = `
import socket, sys, threading, time
source, server = sys.argv[1:3]
port, kbit, count = map(int, sys.argv[3:])
def download():
    while True:
        try:
            connection = socket.create_connection((server, port), source_address=(source, 0))
            connection.sendall(b"%d\\n" % (kbit * 125 // count))
            while connection.recv(65536): pass
        except OSError: time.sleep(1)
for _ in range(count): threading.Thread(target=download).start()`;

const DESKTOP = { width: 1280, height: 800, colorScheme: "light" } as const;
const PHONE = { width: 360, height: 780, colorScheme: "light" } as const;
const PICTURES: Readonly<Record<string, Omit<Screenshot, "path">>> = {
  "dashboard.png": {
    ...DESKTOP,
    height: 1066,
    page: "#/",
    selector: 'main:has(.tile:has-text("connected")):has(.events a):has(.events span) .path.busy ~ .path.busy',
  },
  "dashboard-dark.png": { ...DESKTOP, colorScheme: "dark", page: "#/access", selector: ".matrix" },
  "dashboard-phone.png": { ...PHONE, height: 1400, page: "#/access", selector: ".matrix" },
  "dashboard-traffic.png": { ...DESKTOP, page: "#/traffic", selector: "main tbody tr + tr" },
};

export async function takeScreenshots(): Promise<void> {
  const world = await makeHosts(HOSTS);
  await withCleanup(world.destroy, async () => {
    const uplinks = await wireCompany(world);
    const arctic = await formCompany(world);
    for (const operator of ["netops", "helpdesk"]) {
      const invitation = await arctic("paris", `credentials invite --name ${operator} --role admin`);
      await arctic(operator, `login ${/arctic-login1:\S+/.exec(invitation)?.[0]}`);
    }
    const enrol = await setUpSignIn(world, arctic);
    for (const line of SETUP) await arctic("netops", line);
    await connectLaptops(world, enrol);
    console.log("The company is set up.");

    uplinks.get("lisbon")?.change({ cut: "both" });
    await sleep(OUTAGE_MS);
    uplinks.get("lisbon")?.change({});
    await startTraffic(world);
    for (const [operator, line] of CHANGES) {
      await arctic(operator, line);
      await sleep(BETWEEN_CHANGES_MS);
    }

    const { url } = JSON.parse(await arctic("paris", "dashboard --json"));
    const dashboard = startHelper(world, "internet", "./browser.ts", url);
    for (const [name, picture] of Object.entries(PICTURES)) {
      const path = fileURLToPath(new URL(`../../../docs/images/${name}`, import.meta.url));
      await dashboard("screenshot", { ...picture, path });
      console.log(`docs/images/${name}`);
    }
  });
}

function startHelper(world: World<string>, host: string, file: string, argument: string): Call {
  const program = fileURLToPath(new URL(file, import.meta.url));
  return callsTo(world.start(host, process.execPath, "--conditions=arctic-source", program, argument));
}

/** Enrols a device for a person, and returns the device's file. */
type Enrol = (account: string, label: string) => Promise<string>;

async function setUpSignIn(world: World<string>, arctic: RunArctic): Promise<Enrol> {
  const people = startHelper(world, "paris", "./people.ts", PAGE_URL);
  const client = `--issuer ${await people("issuer")} --client-id ${PUBLIC_CLIENT_ID} --public-client`;
  await arctic("paris", `sign-in setup ${client} --peer paris --page-url ${PAGE_URL} --group staff=*`);
  return (account, label) => people("enrol", account, label);
}

/** Enrols a laptop for each person and a phone for some, and turns on the tunnels of the laptops that have a host. */
async function connectLaptops(world: World<string>, enrol: Enrol): Promise<void> {
  for (const [at, account] of ACCOUNTS.entries()) {
    if (at % 2 === 0) await enrol(account, "phone");
    const file = await enrol(account, "laptop");
    const laptop = LAPTOPS[at];
    if (laptop === undefined) continue;
    // With a resolver in the file, wg-quick would change the resolver of the host that runs this program.
    const path = await world.file(`${laptop}.conf`, file.replace(/^DNS = .*\n/m, ""));
    await world.start(laptop, "sh", "-ec", `wg-quick up ${path}; echo is up; read _`).waitFor(/^is up$/m);
  }
}

async function startTraffic(world: World<string>): Promise<void> {
  for (const host of ["paris-pc", "berlin-pc"]) await world.start(host, "python3", "-c", SERVER).waitFor(/ready/);
  const download = (host: string, ...parameters: (string | number)[]) =>
    world.start(host, "python3", "-c", CLIENT, ...parameters.map(String));
  for (const { site, host, server, port, kbit, count } of DOWNLOADS)
    download(`${site}-pc`, lanAddressOf(site, host), server, port, kbit, count);
  for (const [at, laptop] of LAPTOPS.slice(0, 2).entries()) download(laptop, "0.0.0.0", ERP, 443, 180 + 310 * at, 3);
}
