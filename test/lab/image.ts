import { createHash } from "node:crypto";
import { existsSync, mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { must } from "./command.ts";
import { addressOf, HOSTS } from "./host.ts";
import { siteFiles } from "./site.ts";

/** Folder for whole systems, outside the checkout. `npm run lab -- purge` deletes it. */
export const LAB_FOLDER = process.env.ARCTIC_LAB_DIR ?? "/var/tmp/arctic-lab";
export const SUITE = "trixie";

/** Dependencies of Arctic's package, and tools that the tests use on hosts. */
const packages = [
  "systemd-sysv",
  "dbus",
  "udev",
  "busybox",
  "dnsmasq-base",
  "iproute2",
  "nftables",
  "wireguard-tools",
  "libatomic1",
  "wireguard-go",
  "iputils-ping",
  "rpm",
  "socat",
];

const images = new Map<string, Promise<string>>();

/** What a system needs in addition to the usual packages. */
export interface Additions {
  readonly packages?: readonly string[];
  /** Debian's name for the architecture. Defaults to this machine's architecture. */
  readonly architecture?: "amd64" | "arm64";
  /** An older Debian release, which supplies the packages that are named `NAME/SUITE`. */
  readonly olderSuite?: string;
}

/**
 * Returns the root folder of a Debian system. Creates it with mmdebstrap if necessary. Concurrent calls share one
 * build.
 */
export function ensureImage(kind: string, more: Additions = {}): Promise<string> {
  const image = images.get(kind) ?? makeImage(kind, more);
  images.set(kind, image);
  return image;
}

async function makeImage(kind: string, more: Additions): Promise<string> {
  const included = [...packages, ...(more.packages ?? [])].join(",");
  // Build a new image when the list of packages changes.
  const version = createHash("sha256").update(included).digest("hex").slice(0, 8);
  const folder = join(LAB_FOLDER, `${SUITE}-${kind}-${version}`);
  if (existsSync(folder)) return folder;
  mkdirSync(LAB_FOLDER, { recursive: true });
  const unfinished = `${folder}.new`;
  rmSync(unfinished, { recursive: true, force: true });
  const older = more.olderSuite === undefined ? [] : [`deb ${await mirror()} ${more.olderSuite} main`];
  const architecture = more.architecture === undefined ? [] : [`--architectures=${more.architecture}`];
  await bootstrap(unfinished, [`--include=${included}`, ...architecture], older);
  await prepare(unfinished);
  renameSync(unfinished, folder);
  return folder;
}

/** Returns a folder with the files of one package of the lab's Debian release. Downloads the package if necessary. */
export async function ensureUnpacked(name: string): Promise<string> {
  const folder = join(LAB_FOLDER, `${SUITE}-unpacked-${name}`);
  if (existsSync(folder)) return folder;
  const unfinished = `${folder}.new`;
  mkdirSync(LAB_FOLDER, { recursive: true });
  rmSync(unfinished, { recursive: true, force: true });
  await bootstrap(unfinished, ["--variant=extract", `--include=${name}`]);
  renameSync(unfinished, folder);
  return folder;
}

/** Makes a bare Debian system, in a folder. */
async function bootstrap(
  target: string,
  options: readonly string[] = [],
  sources: readonly string[] = [],
): Promise<void> {
  const unread = ["/usr/share/man/*", "/usr/share/locale/*", "/usr/share/doc/*"];
  const quick = ["--dpkgopt=force-unsafe-io", ...unread.map((path) => `--dpkgopt=path-exclude=${path}`)];
  const args = ["--quiet", "--variant=minbase", ...quick, ...options, SUITE, target, await mirror(), ...sources];
  await must("mmdebstrap", args, { timeoutMs: 3_600_000 });
}

/** Configures a bare Debian system as a host of the lab. */
export async function prepare(root: string): Promise<void> {
  const write = (path: string, text: string) => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  };
  write("etc/fstab", "");
  write("etc/machine-id", "");
  write("etc/hosts", ["127.0.0.1 localhost", ...HOSTS.map((host) => `${addressOf(host)} ${host}`), ""].join("\n"));
  const units = ["systemd-networkd.service", "lab-site.service"];
  for (const [path, text] of Object.entries(siteFiles)) write(path, text);
  await must("systemctl", [`--root=${root}`, "--quiet", "enable", ...units]);
  await must("systemctl", [`--root=${root}`, "--quiet", "mask", "apt-daily.timer", "apt-daily-upgrade.timer"]);
}

/** The Debian mirror that this machine's apt uses. */
export async function mirror(): Promise<string> {
  const repositories = await must("apt-get", ["indextargets", "--format", "$(REPO_URI)", "Created-By: Packages"]);
  const found = repositories.split("\n").find((uri) => uri !== "" && !uri.includes("security"));
  if (found === undefined) throw new Error("apt knows no repository on this machine: run apt-get update");
  return found;
}
