/** The host's programs that `arctic-agent restore` runs. The running agent starts no process. */
import { spawnSync } from "node:child_process";
import type { Owner } from "./owner.ts";

/** Returns `undefined` if the host has no such user. */
export function ownerNamed(user: string): Owner | undefined {
  const { stdout } = spawnSync("getent", ["passwd", user], { encoding: "utf8" });
  const [, , uid, gid] = String(stdout).split(":");
  return gid === undefined ? undefined : { uid: Number(uid), gid: Number(gid) };
}

/** Restarts the data plane if it runs. Returns false without systemd. */
export function restartDataplane(): boolean {
  return spawnSync("systemctl", ["try-restart", "arctic-dataplane"], { stdio: "ignore" }).status === 0;
}
