/** Recognises WireGuard configurations that are not wg-quick files, and says how to get such a file. Pure. */

import { failureAt } from "./failure-at.ts";

const SHOWCONF =
  "While the interface is up, run wg showconf INTERFACE >wg0.conf, add the server's Address below [Interface], and import that file";

const FORMATS: readonly (readonly [pattern: RegExp, text: string])[] = [
  [/^\s*\[(NetDev|WireGuardPeer)\]/, `this is a systemd-networkd file. ${SHOWCONF}`],
  [/^\s*\[wireguard(-peer\..*)?\]/, `this is a NetworkManager connection profile. ${SHOWCONF}`],
  [
    /^\s*(config\s+['"]?wireguard_|option\s+proto\s+['"]?wireguard|network\.\S+\.proto=['"]?wireguard)/,
    `this is OpenWrt's configuration. ${SHOWCONF}`,
  ],
  [/"privateKey"\s*:/, "this is wg-easy's JSON file: import the file wg0.conf in the same folder"],
  [/^\s*private key: /, `this is the output of wg show, which hides the keys. ${SHOWCONF}`],
];

/** Throws a Failure that names the first line by which the text shows another format. */
export function refuseOtherFormat(text: string): void {
  for (const [at, line] of text.split(/\r\n|\r|\n/).entries()) {
    const [setting = ""] = line.split("#");
    const [, why] = FORMATS.find(([pattern]) => pattern.test(setting)) ?? [];
    if (why !== undefined) throw failureAt(at + 1, why);
  }
}
