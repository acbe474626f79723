import { existsSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { root } from "./pinned-node.mjs";
import { Failure, note, step } from "./progress.mjs";
import { capture } from "./run.mjs";

/** Programs that the data plane, its tests and the quickstart run. */
export const trafficPackages = [
  "iproute2",
  "nftables",
  "wireguard-tools",
  "wireguard-go",
  "iputils-ping",
  "procps",
  "busybox",
  "util-linux",
];

/** More programs for tests: Python for the second implementation, a browser, shells for completion, VRRP, and what gateways run. */
export const testPackages = [
  ...trafficPackages,
  ...["python3", "python3-cryptography", "chromium", "zsh", "fish", "keepalived"],
  ...["iptables", "ufw", "dnsmasq-base", "traceroute", "python3-pyftpdlib"],
  ...["dbus-daemon", "firewalld", "python3-firewall", "python3-nftables"],
];

/** The rivals that benchmarks run beside Arctic, and the programs that load both. */
export const benchPackages = {
  agent: ["golang-go", "golang-github-hashicorp-memberlist-dev"],
  pegasus: [...trafficPackages, "haproxy", "iperf3", "nebula", "openssl"],
  dashboard: ["chromium"],
  wan: [...trafficPackages, "kcptun"],
  office: [...trafficPackages, "samba", "smbclient"],
  relay: trafficPackages,
  uplinks: [...trafficPackages, "mptcpize"],
  tempest: [...trafficPackages, "iperf3"],
  release: [...trafficPackages, "iperf3"],
  kernel: trafficPackages,
  access: trafficPackages,
  devices: trafficPackages,
  hub: trafficPackages,
  memory: trafficPackages,
  limits: trafficPackages,
  steady: [...trafficPackages, "iperf3"],
};

/** Installed, these would take over the machine's firewall. So they are only unpacked, into `var/debian`. */
const UNPACKED = ["firewalld"];
const folderOf = (name) => join(root, "var", "debian", name);

/**
 * Installs missing Debian packages if it runs as root and finds apt-get. Otherwise, or if apt-get fails, it lists them.
 * It never throws, because code that needs a program checks for it and names it.
 */
export async function ensureDebianPackages(packages) {
  const missing = [
    ...(await missingOf(packages.filter((name) => !UNPACKED.includes(name)))),
    ...packages.filter((name) => UNPACKED.includes(name) && !existsSync(folderOf(name))),
  ];
  if (missing.length === 0) return;
  const canInstall = process.getuid?.() === 0 && (await capture("apt-get", ["--version"])).code === 0;
  if (!canInstall) return note(`traffic needs these Debian packages, which are not installed: ${missing.join(" ")}`);
  await step(`Debian packages: ${missing.join(" ")}`, () => install(missing)).catch((error) => note(error.message));
}

async function missingOf(packages) {
  // biome-ignore lint/suspicious/noTemplateCurlyInString: dpkg-query's own format
  const { code, output } = await capture("dpkg-query", ["-W", "-f", "${Package} ${db:Status-Status}\\n", ...packages]);
  if (code === 127) return packages;
  const installed = new Set(
    output
      .split("\n")
      .filter((line) => line.endsWith(" installed"))
      .map((line) => line.split(" ")[0]),
  );
  return packages.filter((name) => !installed.has(name));
}

async function install(missing) {
  const apt = (...args) =>
    capture("apt-get", ["-q", "-o", "DPkg::Lock::Timeout=120", ...args], {
      env: { DEBIAN_FRONTEND: "noninteractive" },
    });
  const updated = await apt("update");
  const installed = await apt(
    "install",
    "-y",
    "--no-install-recommends",
    ...missing.filter((name) => !UNPACKED.includes(name)),
  );
  for (const name of missing.filter((one) => UNPACKED.includes(one))) await unpack(name);
  if (installed.code === 0) return;
  const said = `${updated.code === 0 ? "" : updated.output}${installed.output}`.trimEnd();
  throw new Failure(`apt-get could not install them:\n${said}`);
}

async function unpack(name) {
  mkdirSync(folderOf(""), { recursive: true });
  const work = mkdtempSync(folderOf("download-"));
  try {
    const { output } = await capture("apt-get", ["-q", "download", name], { cwd: work });
    const [deb] = readdirSync(work);
    if (deb === undefined || (await capture("dpkg", ["-x", deb, "files"], { cwd: work })).code !== 0)
      throw new Failure(`apt-get could not download ${name}:\n${output}`);
    renameSync(join(work, "files"), folderOf(name));
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}
