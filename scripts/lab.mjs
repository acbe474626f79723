import { main } from "./support/progress.mjs";
import { runPinnedNode } from "./support/run.mjs";
import { setup } from "./support/setup.mjs";

/** `npm run lab -- COMMAND`: Debian hosts under systemd, and tests of the package on them. `npm run lab` lists the commands. */
await main(async () => {
  const args = process.argv.slice(2);
  const needsPackage = ["test", "verify"].includes(args[0]);
  const emulator = args[0] === "verify" ? ["e2fsprogs", "openssh-client", "qemu-system-x86", "qemu-utils"] : [];
  const debian = ["iproute2", "mmdebstrap", "nftables", "rpm", "systemd-container", ...emulator];
  await setup({ debian, build: needsPackage });
  if (needsPackage) {
    const code = await runPinnedNode(["packaging/main.ts", "--arch", process.arch]);
    if (code !== 0) return code;
  }
  return runPinnedNode(["test/lab/main.ts", ...args]);
});
