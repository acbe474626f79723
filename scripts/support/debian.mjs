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
  "dnsmasq-base",
];

/** Programs that tests run on gateways beside Arctic, and the probes that they send through the gateways. */
export const gatewayPackages = [
  ...trafficPackages,
  "python3",
  "keepalived",
  "dropbear-bin",
  "openssh-client",
  "iptables",
  "conntrack",
  "ufw",
  "bind9-dnsutils",
  "unbound",
  "traceroute",
  "python3-pyftpdlib",
  "dbus-daemon",
  "firewalld",
  "python3-firewall",
  "python3-nftables",
];

/** A domain controller and its clients. */
export const directoryPackages = [
  "samba",
  "samba-ad-provision",
  "samba-dsdb-modules",
  "samba-vfs-modules",
  "winbind",
  "krb5-user",
  "ldap-utils",
  "libsasl2-modules-gssapi-mit",
];

/** Two identity providers, Glewlwyd and LemonLDAP::NG, each followed by its libraries. */
export const providerPackages = [
  "glewlwyd",
  "libcbor0.8",
  "libconfig9",
  "libhoel1.4",
  "libiddawc1.1",
  "libldap-2.5-0",
  "liboath0",
  "liblemonldap-ng-portal-perl",
  "libplack-perl",
  "libdbd-sqlite3-perl",
  "libstring-random-perl",
  "libcrypt-openssl-rsa-perl",
  "libcrypt-openssl-bignum-perl",
  "libcrypt-openssl-x509-perl",
  "libgd-securityimage-perl",
  "libimage-magick-perl",
  "libio-string-perl",
  "libmime-tools-perl",
  "libunicode-string-perl",
];

/** The probes of the failure matrix, and the real programs that it watches. */
export const failurePackages = [
  ...trafficPackages,
  "python3",
  "postgresql",
  "openssh-server",
  "openssh-client",
  "mosquitto",
  "mosquitto-clients",
  "haproxy",
];

/** What the lab needs for hosts that boot their own kernel. */
export const emulatorPackages = ["e2fsprogs", "openssh-client", "qemu-system-x86", "qemu-utils"];

/** The competing programs that benchmarks run beside Arctic, and the load generators for both. */
export const benchPackages = {
  agent: ["golang-go", "golang-github-hashicorp-memberlist-dev"],
  fleet: ["serf"],
  pegasus: [...trafficPackages, "haproxy", "iperf3", "nebula", "openssl"],
  team: ["chromium"],
  "team-scale": ["chromium"],
  scorecard: [
    ...trafficPackages,
    "curl",
    "nginx-light",
    "openssh-server",
    "openssh-client",
    "samba",
    "smbclient",
    "git",
    "postgresql",
    "iperf3",
    "kcptun",
  ],
  relay: trafficPackages,
  uplinks: [...trafficPackages, "mptcpize"],
  tempest: [...trafficPackages, "ethtool", "iperf3", "mmdebstrap"],
  release: [...trafficPackages, "iperf3"],
  access: trafficPackages,
  devices: trafficPackages,
  hub: trafficPackages,
  names: [...trafficPackages, "python3"],
  memory: trafficPackages,
  monitoring: [...trafficPackages, "iperf3", "conntrack"],
  limits: trafficPackages,
};

/**
 * These packages are only unpacked into `var/debian`, because installing them would take over the machine's firewall or
 * add a server.
 */
const UNPACKED = ["firewalld", "glewlwyd", "prometheus"];
const folderOf = (name) => join(root, "var", "debian", name);

/**
 * The PATH of the packages' maintainer scripts. Its first folder replaces the helpers with which they enable and start
 * services. Unlike a policy-rc.d file, it also prevents enabling, and an interrupted installation cannot leave it behind.
 */
const MAINTAINER_PATH = `${join(root, "scripts", "no-services")}:/usr/sbin:/usr/bin:/sbin:/bin`;

/**
 * Lists the missing Debian packages and installs them, without enabling or starting their services. Without root, or if
 * ARCTIC_NO_INSTALL is set, it only lists them. A failed installation is reported but not thrown, because code that
 * needs a program checks for it.
 * @param {string[]} packages
 * @returns {Promise<void>}
 */
export async function ensureDebianPackages(packages) {
  if (packages.length === 0 || process.platform !== "linux") return;
  if ((await capture("apt-get", ["--version"])).code !== 0)
    return note(`This system has no apt-get. Install its equivalents of these Debian packages: ${packages.join(" ")}`);
  const missing = [
    ...(await missingOf(packages.filter((name) => !UNPACKED.includes(name)))),
    ...packages.filter((name) => UNPACKED.includes(name) && !existsSync(folderOf(name))),
  ];
  if (missing.length === 0) return;
  const names = missing.map((name) => (UNPACKED.includes(name) ? `(${name}: unpack only)` : name)).join(" ");
  if (!["", "0"].includes(process.env.ARCTIC_NO_INSTALL ?? ""))
    return note(`ARCTIC_NO_INSTALL is set, so these Debian packages stay missing: ${names}`);
  if (process.getuid?.() !== 0)
    return note(`These Debian packages are missing, and only root can install them: ${names}`);
  note(
    `Installing these Debian packages, with their services disabled (ARCTIC_NO_INSTALL=1 only lists them): ${names}`,
  );
  await step("Debian packages", () => install(missing)).catch((error) => note(error.message));
}

/**
 * Returns true if `unshare` can create a network namespace with these further flags. Without a namespace, a command has
 * no use for the packages that carry traffic.
 * @param {string[]} flags
 * @returns {Promise<boolean>}
 */
export async function canCreateNetwork(...flags) {
  return (await capture("unshare", [...flags, "--net", "--mount", "true"])).code === 0;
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
    capture("apt-get", ["-q", "-o", "DPkg::Lock::Timeout=120", "-o", `DPkg::Path=${MAINTAINER_PATH}`, ...args], {
      env: { DEBIAN_FRONTEND: "noninteractive" },
    });
  const updated = await apt("update");
  const installed = await apt(
    "install",
    "-y",
    "--no-install-recommends",
    "--no-remove",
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
