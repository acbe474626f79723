/** The command lines of the scripts that build or start something. A script reads its own before the set-up, so this file imports no package. */
import type { CommandLine } from "../base/flags.ts";

export const RELEASE = {
  type: "string",
  about: "a commit or a built checkout to use in place of the last release",
} as const;

export const PACKAGE = {
  usage: "npm run package -- [FLAGS]",
  about: "Builds the packages for hosts in build/packages: by default each format for each architecture.",
  options: {
    arch: { type: "string", multiple: true, choices: ["x64", "arm64"] },
    format: { type: "string", multiple: true, choices: ["deb", "rpm", "tar"] },
  },
} as const satisfies CommandLine;

export const LAB_COMMANDS = ["test", "verify", "system", "up", "run", "put", "reboot", "down", "purge"];

export const LAB = {
  usage: "npm run lab -- COMMAND",
  about: `  test              install the package on two hosts, form a cluster, carry traffic, reboot, upgrade, purge
  verify            the same with hosts in QEMU, which boot Debian's kernel and have its WireGuard; takes about an hour
  system NAME...    install the package on a system in QEMU, form a cluster, and carry TCP and UDP; test/lab/README.md
                    has the names. NAME+NAME combines systems of one machine, such as apparmor+networkd+flowtable
  up HOST...        start hosts: letters from a to f
  run HOST LINE...  run a shell command on a host, as root
  put HOST FILE...  copy files into its /root
  reboot HOST...    restart hosts, and wait until they are up
  down [HOST...]    stop hosts and delete their disks
  purge             stop all hosts, and remove the network and the images`,
  options: {
    from: { type: "string", about: "for test and verify: the .deb to upgrade from" },
    keep: { type: "boolean", about: "for test, verify and system: leave the hosts running" },
  },
  allowPositionals: true,
} as const satisfies CommandLine;
