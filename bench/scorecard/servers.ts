/** Debian's servers for the scorecard's jobs, and the files that they serve. */
import { randomBytes } from "node:crypto";
import { mkdir, truncate, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { poll } from "@arctic/testkit/base/poll.ts";
import type { Child } from "@arctic/testkit/hosts/world.ts";
import { type Sites, shell } from "@arctic/testkit/sites/sites.ts";

export const SERVER = "server0";
export const CLIENT = "client0";

const START_LIMIT_MS = 60_000;

/** Writes files of random bytes into a new folder of the sites, and returns that folder. */
export async function writeFiles(sites: Sites, name: string, count: number, bytes: number): Promise<string> {
  const folder = join(sites.folder, name);
  await mkdir(folder);
  for (let number = 1; number <= count; number += 1) await writeFile(join(folder, String(number)), randomBytes(bytes));
  return folder;
}

/** Serves the sites' folder, which also gets the sparse file `endless`. */
export async function startWebServer(sites: Sites): Promise<void> {
  const { folder } = sites;
  await truncate(await sites.file("endless", ""), 2 ** 34);
  const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(
    (use) => `${use}_temp_path ${folder}/nginx;`,
  );
  const configuration = await sites.file(
    "nginx.conf",
    `user root; daemon off; pid ${folder}/nginx.pid; events {}
    http { access_log off; sendfile on; ${temporary.join(" ")} server { listen 80; root ${folder}; } }`,
  );
  await untilListening(sites, sites.start(SERVER, "nginx", "-e", "stderr", "-c", configuration), 80);
}

/** Shares a folder with guests as `share`. Returns the configuration file, which `smbclient` needs too. */
export async function startFileServer(sites: Sites, share: string): Promise<string> {
  const state = join(sites.folder, "samba");
  await mkdir(state, { mode: 0o755 });
  const folders = [
    "private dir",
    "lock directory",
    "state directory",
    "cache directory",
    "pid directory",
    "ncalrpc dir",
  ];
  const settings = [
    "[global]",
    ...folders.map((name) => `${name} = ${state}`),
    `log file = ${state}/log`,
    "server role = standalone server",
    "smb ports = 445",
    "disable netbios = yes",
    "load printers = no",
    // Only root may enter the sites' folder.
    "guest account = root",
    "map to guest = bad user",
    "[share]",
    `path = ${share}`,
    "guest ok = yes",
    "read only = yes",
  ];
  const configuration = await sites.file("smb.conf", `${settings.join("\n")}\n`);
  // On exit, smbd signals its whole process group, so it gets its own group. Without --daemon, smbd would serve its
  // standard input.
  const flags = ["--daemon", "--foreground", "--no-process-group", "--debug-stdout", "-s", configuration];
  await untilListening(sites, sites.start(SERVER, "setsid", "smbd", ...flags), 445);
  return configuration;
}

/** Commits a folder's files, and serves that repository. */
export async function startGitServer(sites: Sites, folder: string): Promise<void> {
  const commit = "git -c user.name=bench -c user.email=bench@example.org commit -qm files";
  await shell(sites, SERVER, `cd ${folder}`, "git init -q", "git add .", commit, "git gc -q");
  await untilListening(sites, sites.start(SERVER, "git", "daemon", "--export-all", "--listen=0.0.0.0", folder), 9418);
}

async function untilListening(sites: Sites, server: Child, port: number): Promise<void> {
  await poll(START_LIMIT_MS, async () => {
    const isListening = (await sites.inside(SERVER, "ss", "-Hltn", "sport", String(port))) !== "";
    return isListening ? undefined : `nothing listens on port ${port}:\n${server.output()}`;
  });
}
