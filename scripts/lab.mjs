import { pinned } from "./support/run.mjs";
import { main } from "./support/say.mjs";
import { setup } from "./support/setup.mjs";

/** `npm run lab -- COMMAND`: Debian hosts under systemd, and tests of the package on them. `npm run lab` lists the commands. */
await main(async () => {
  const args = process.argv.slice(2);
  const needsPackage = ["test", "verify"].includes(args[0]);
  const emulator = args[0] === "verify" ? ["e2fsprogs", "openssh-client", "qemu-system-x86", "qemu-utils"] : [];
  const debian = ["iproute2", "mmdebstrap", "nftables", "rpm", "systemd-container", ...emulator];
  await setup({ debian, build: needsPackage });
  if (needsPackage) {
    const code = await pinned(["packaging/main.ts", "--arch", process.arch]);
    if (code !== 0) return code;
  }
  return pinned(["test/lab/main.ts", ...args]);
});
