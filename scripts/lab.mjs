import { helpOf, LAB, LAB_COMMANDS, parseFlags, refuse } from "./support/arguments.mjs";
import { emulatorPackages } from "./support/debian.mjs";
import { main } from "./support/progress.mjs";
import { runPinnedNode } from "./support/run.mjs";
import { setup } from "./support/setup.mjs";

/** `npm run lab -- COMMAND`: Debian hosts under systemd, and tests of the package on them. `npm run lab` lists the commands. */
await main(async () => {
  const args = process.argv.length > 2 ? process.argv.slice(2) : ["--help"];
  // The words after `run HOST` belong to the host's shell.
  const [command] = parseFlags(LAB, args[0] === "run" ? args.slice(0, 2) : args).positionals;
  if (!LAB_COMMANDS.includes(command)) refuse(`There is no command "${command}".\n\n${helpOf(LAB)}`);
  const needsPackage = ["test", "verify", "system"].includes(args[0]);
  const isEmulated = ["verify", "system"].includes(args[0]);
  const isArm = args[0] === "system" && args.includes("arm64");
  const debian = [
    "iproute2",
    "mmdebstrap",
    "nftables",
    "rpm",
    "systemd-container",
    ...(isEmulated ? emulatorPackages : []),
    ...(isArm ? ["arch-test", "binfmt-support", "qemu-system-arm", "qemu-user-static"] : []),
    ...(args[0] === "system" ? ["socat"] : []),
    ...(args[0] === "system" && args.includes("podman") ? ["debootstrap", "podman"] : []),
  ];
  await setup({ debian, build: needsPackage });
  if (needsPackage) {
    const architectures = [process.arch, ...(isArm ? ["arm64"] : [])].flatMap((name) => ["--arch", name]);
    const formats = args[0] === "system" ? ["--format", "deb"] : [];
    const code = await runPinnedNode(["packaging/main.ts", ...architectures, ...formats]);
    if (code !== 0) return code;
  }
  return runPinnedNode(["test/lab/main.ts", ...args]);
});
