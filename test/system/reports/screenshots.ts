/**
 * `npm run compare -- reports --screenshots` regenerates the screenshots in docs/images from a real
 * cluster with traffic.
 */
import { fileURLToPath } from "node:url";
import type { Call, Sites } from "../networks/sites.ts";
import type { Screenshot } from "./browser.ts";
import type { Tools } from "./faults.ts";

const COMPANY = [
  ...Object.entries({ a: "berlin", b: "paris", c: "lyon" }).flatMap(([site, name]) => [
    `peers update ${site} --name ${name}`,
    `networks update ${site} --name ${name}`,
  ]),
  "access allow --name support --from paris --to branches --ports tcp/22,icmp",
];

const SERVER = `
import socketserver, threading, time
class Download(socketserver.BaseRequestHandler):
    def handle(self):
        while True:
            self.request.sendall(bytes(self.server.server_address[1] * 50))
            time.sleep(0.05)
for port in (443, 993):
    threading.Thread(target=socketserver.ThreadingTCPServer(("", port), Download).serve_forever).start()
print("ready", flush=True)`;

const CLIENT = `
import socket, sys, time
while True:
    try:
        connection = socket.create_connection(("10.71.3.10", int(sys.argv[1])))
        while connection.recv(65536): pass
    except OSError: time.sleep(1)`;

const DESKTOP = { width: 1280, height: 800, colorScheme: "light" } as const;
const PHONE = { width: 360, height: 780, colorScheme: "light" } as const;
const PICTURES: Readonly<Record<string, Omit<Screenshot, "path">>> = {
  "dashboard.png": { ...DESKTOP, height: 960, page: "#/", selector: ".path.busy ~ .path.busy" },
  "dashboard-dark.png": { ...DESKTOP, colorScheme: "dark", page: "#/access", selector: ".matrix" },
  "dashboard-phone.png": { ...PHONE, height: 1400, page: "#/access", selector: ".matrix" },
  "dashboard-traffic.png": { ...DESKTOP, page: "#/traffic", selector: "main tbody tr + tr" },
};

export async function takeScreenshots(sites: Sites, { arctic }: Tools, dashboard: Call): Promise<void> {
  for (const line of COMPANY) await arctic(line);
  await sites.start("pc-b", "python3", "-c", SERVER).waitFor(/ready/);
  sites.start("pc-a", "python3", "-c", CLIENT, "443");
  sites.start("pc-c", "python3", "-c", CLIENT, "993");
  for (const [name, picture] of Object.entries(PICTURES)) {
    const path = fileURLToPath(new URL(`../../../docs/images/${name}`, import.meta.url));
    await dashboard("screenshot", { ...picture, path });
    console.log(`docs/images/${name}`);
  }
}
