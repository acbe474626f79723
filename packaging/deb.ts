import { createHash } from "node:crypto";
import { chmodSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { run } from "./command.ts";
import { type Architecture, release } from "./release.ts";
import { script } from "./scripts.ts";
import { CONFIGURATION } from "./tree.ts";

/** Packs the tree as `arctic_VERSION_ARCH.deb` into `target` with dpkg-deb. Returns the package's path. */
export function packDeb(tree: string, architecture: Architecture, target: string): string {
  const path = join(target, `${release.name}_${release.version}_${architecture.deb}.deb`);
  const control = join(tree, "DEBIAN");
  const files = filesBelow(tree);
  mkdirSync(control);
  try {
    writeFileSync(join(control, "control"), controlText(architecture, files));
    writeFileSync(join(control, "conffiles"), `${CONFIGURATION}\n`);
    writeFileSync(join(control, "md5sums"), files.map((file) => `${md5(file)}  ${relative(tree, file)}\n`).join(""));
    for (const name of scripts) {
      writeFileSync(join(control, name), script(name));
      chmodSync(join(control, name), 0o755);
    }
    // Zstandard is much faster than xz, for slightly larger packages.
    run("dpkg-deb", ["--root-owner-group", "-Zzstd", "-z9", "--build", tree, path]);
    return path;
  } finally {
    rmSync(control, { recursive: true });
  }
}

/** The maintainer scripts that dpkg runs. See Debian Policy, chapter 6. */
const scripts = ["preinst", "postinst", "prerm", "postrm"];

function controlText({ deb }: Architecture, files: readonly string[]): string {
  const kilobytes = files.reduce((sum, file) => sum + Math.ceil(statSync(file).size / 1024), 0);
  const fields = {
    Package: release.name,
    Version: release.version,
    Architecture: deb,
    Maintainer: release.maintainer,
    "Installed-Size": kilobytes,
    // Node cannot start without it. As a plain dependency, `dpkg -i` would replace a working Node before it complains.
    "Pre-Depends": "libatomic1",
    // Node needs the first two packages. wg sets the keys of kernel WireGuard; wireguard-go is for
    // kernels without WireGuard. dnsmasq-base has the resolver's program, and starts no service.
    Depends: "libc6 (>= 2.28), libstdc++6 (>= 6), busybox, dnsmasq-base, iproute2, nftables, passwd, wireguard-tools",
    Recommends: "wireguard-go",
    Section: "net",
    Priority: "optional",
    Description: `${release.summary}\n${release.description.map((line) => ` ${line}`).join("\n")}`,
  };
  return Object.entries(fields)
    .map(([name, value]) => `${name}: ${value}\n`)
    .join("");
}

function filesBelow(folder: string): string[] {
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name));
}

function md5(file: string): string {
  return createHash("md5").update(readFileSync(file)).digest("hex");
}
