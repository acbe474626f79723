import { existsSync, renameSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { must } from "../command.ts";
import type { Host } from "../host.ts";
import { LAB_FOLDER, mirror, SUITE } from "../image.ts";

const CONTAINER = join(import.meta.dirname, "../../../packaging/container");
const FOLDER = join(LAB_FOLDER, "podman");

/**
 * Builds the Containerfile on this machine, because the lab's hosts cannot reach a mirror. Runs the image on the host
 * with the Compose file.
 */
export async function installByPodman(host: Host, deb: string): Promise<void> {
  const storage = ["--root", join(FOLDER, "storage"), "--runroot", join(FOLDER, "run"), "--storage-driver", "vfs"];
  const podman = (...args: string[]) => must("podman", [...storage, ...args]);
  const image = join(FOLDER, "arctic.tar");
  await podman("import", await baseImage(), `docker.io/library/debian:${SUITE}-slim`);
  const isolation = ["--isolation", "chroot", "--network", "host", "--pull=never", "--layers=false"];
  await podman("build", ...isolation, "-f", join(CONTAINER, "Containerfile"), "-t", "arctic", dirname(deb));
  rmSync(image, { force: true });
  await podman("save", "-o", image, "arctic");
  await host.run(`podman load -i ${await host.put(image)}`);
  await host.run(
    `podman-compose -f ${await host.put(join(CONTAINER, "compose.yaml"))} up -d >compose.log 2>&1 </dev/null`,
  );
  await host.run(
    `printf '#!/bin/sh\\nexec podman exec arctic-cli arctic "$@"\\n' >/usr/bin/arctic; chmod +x /usr/bin/arctic`,
  );
  await host.waitForOutput("podman logs arctic-agent", /agent.listening/);
}

/** Stands in for Debian's image, which needs a registry. */
async function baseImage(): Promise<string> {
  const root = join(FOLDER, "base");
  const archive = join(FOLDER, "base.tar");
  if (existsSync(archive)) return archive;
  rmSync(root, { recursive: true, force: true });
  await must("mkdir", ["-p", root]);
  await must("debootstrap", ["--variant=minbase", SUITE, root, await mirror()]);
  await must("tar", ["-C", root, "--exclude=*.deb", "-cf", `${archive}.new`, "."]);
  renameSync(`${archive}.new`, archive);
  return archive;
}
