import type { MissingWireguard } from "@arctic/core/faults";
import { type Runner, runOrThrow } from "../base/linux/runner.ts";
import { kernelWireguard } from "./kernel-wireguard.ts";
import { type UserspaceOptions, UserspaceWireguard } from "./userspace-wireguard.ts";
import type { Wireguard } from "./wireguard.ts";

/** The WireGuard implementation that this host can use, or why it has none. */
export type FoundWireguard =
  | { readonly backend: "kernel" | "userspace"; readonly missing?: undefined }
  | { readonly backend: "none"; readonly missing: MissingWireguard };

/** Prefers the kernel's WireGuard, which needs the program `wg`, to `wireguard-go`. */
export async function findWireguard(runner: Runner): Promise<FoundWireguard> {
  const isInKernel = await hasKernelWireguard(runner);
  if (isInKernel && (await runner.run(["wg", "--version"])).code === 0) return { backend: "kernel" };
  if ((await runner.run(["wireguard-go", "--version"])).code === 0) return { backend: "userspace" };
  return { backend: "none", missing: isInKernel ? "no_wg" : "no_wireguard" };
}

/** Returns undefined if the host has no WireGuard. */
export function openWireguard({ backend }: FoundWireguard, options: UserspaceOptions): Wireguard | undefined {
  if (backend === "none") return undefined;
  return backend === "kernel" ? kernelWireguard(options) : new UserspaceWireguard(options);
}

/**
 * Tests for kernel support by creating and deleting an interface, because module lists do not show a built-in module.
 */
async function hasKernelWireguard(runner: Runner): Promise<boolean> {
  const probe = `arctic-wg${process.pid % 100_000}`;
  const { code } = await runner.run(["ip", "link", "add", "name", probe, "type", "wireguard"]);
  if (code === 0) await runOrThrow(runner, ["ip", "link", "delete", "dev", probe]);
  return code === 0;
}
