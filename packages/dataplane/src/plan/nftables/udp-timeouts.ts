import type { Runner } from "../../base/linux/runner.ts";
import { UDP_TIMEOUTS_TIMING } from "../../base/timing/nftables.ts";
import type { HostConfig, HostInfo } from "../desired/host-info.ts";
import { UDP_TIMEOUT } from "../desired/names.ts";
import { UDP_TIMEOUT_S } from "../desired/veth.ts";
import { expiring, FAMILIES, FAMILY, type NftSet, setOf, setText } from "./nft-objects.ts";

/**
 * An exit raises the host's UDP timeout to two minutes, as RFC 4787 asks of a NAT. But each flow holds a port for that
 * long, and all masqueraded clients of one server share 64,512 ports, or 511 if their own ports are below 512. Flows
 * that come in large numbers therefore keep the host's usual timeout: DNS, flows from privileged ports, and flows to
 * any busy server.
 */

/** At this rate, the flows with the long timeout hold 5 % of a server's ports. */
const LONG_FLOWS = "20/second burst 1000 packets";

/** The host's own UDP timeout in seconds, if Arctic has to raise it. Otherwise `undefined`. */
export function replacedUdpTimeout(
  hasExits: boolean,
  { baseSysctl }: HostInfo,
  config: HostConfig,
): number | undefined {
  const usualSeconds = Number(baseSysctl(UDP_TIMEOUT) ?? UDP_TIMEOUT_S);
  const isNat = hasExits || !config.hasInnerNamespace;
  return isNat && usualSeconds < Number(UDP_TIMEOUT_S) ? usualSeconds : undefined;
}

/**
 * Returns the rules for the first datagram of a flow, and their sets.
 * @param usualSeconds the result of {@link replacedUdpTimeout}.
 */
export function udpTimeoutParts(usualSeconds: number): { sets: NftSet[]; rules: string[] } {
  const timeout = timeoutObject(Math.max(UDP_TIMEOUTS_TIMING.leastSeconds, usualSeconds));
  const shorten = `ct timeout set "${timeout.name}" return`;
  const rules = [
    `udp dport 53 ${shorten}`,
    `udp sport < 1024 ${shorten}`,
    ...FAMILIES.map(
      (family) =>
        `update @udp_rate${family} { ${FAMILY[family].ip} daddr . udp dport limit rate over ${LONG_FLOWS} } ${shorten}`,
    ),
  ];
  const meters = FAMILIES.map((family) =>
    setOf(`udp_rate${family}`, `${FAMILY[family].type} . inet_service; ${expiring("1m")}`, []),
  );
  return { sets: [timeout, ...meters], rules };
}

/** Whether the kernel was built with CONFIG_NF_CONNTRACK_TIMEOUT. The check changes nothing. */
export async function hasCtTimeouts(runner: Runner): Promise<boolean> {
  const table = `table inet arctic_check {\n${setText(timeoutObject(UDP_TIMEOUTS_TIMING.leastSeconds))}\n}\n`;
  return (await runner.run(["nft", "--check", "-f", "-"], table)).code === 0;
}

/**
 * The kernel does not update a timeout object, so the name includes the value. `unreplied` applies until a flow becomes
 * a stream.
 */
const timeoutObject = (seconds: number): NftSet => ({
  kind: "ct timeout",
  name: `udp_${seconds}s`,
  type: `protocol udp; policy = { unreplied : ${seconds} }`,
  elements: [],
});
