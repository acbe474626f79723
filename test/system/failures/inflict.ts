/** Injects a failure. The sites with routers and the sites with Arctic get the same treatment. */
import type { Gateways } from "@arctic/testkit/sites/gateways.ts";
import {
  addressOf,
  killProcesses,
  type Machine,
  plugIn,
  renumber,
  replaceKernel,
  type Sites,
  shell,
  UPLINKS,
  unplug,
} from "@arctic/testkit/sites/sites.ts";
import { type Failure, type How, isGateway } from "./matrix.ts";
import type { Pair } from "./pair.ts";

/** The steps of a failure, in their order. */
export interface Steps {
  /** Runs before the gateways connect. */
  prepare?(): Promise<unknown>;
  begin(): Promise<unknown>;
  /** Runs while the failure lasts. */
  boot?(): Promise<unknown>;
  end?(): Promise<unknown>;
}

export function stepsOf({ who, how }: Failure, pair: Pair, gateways: Gateways): Steps {
  const { sites } = pair;
  if (who === "wan") return wanSteps(sites, how);
  const machine = isGateway(who) ? who : pair[who];
  const start = (): Promise<void> => (isGateway(who) ? gateways.start(who) : pair.startEndpoint(machine));
  const kill = (): Promise<void> => killProcesses(sites, machine);
  const powerOff = (): Promise<void> => unplug(sites, machine).then(kill);
  switch (how) {
    case "process-stops":
      return isGateway(who) ? { begin: () => gateways.killMainProcesses(who), end: start } : { begin: kill };
    case "all-processes-stop":
      return { begin: kill, end: start };
    case "power-loss":
      return { begin: powerOff };
    case "reboot":
      return {
        begin: powerOff,
        boot: () => replaceKernel(sites, machine).then(start),
        end: () => plugIn(sites, machine),
      };
    case "outage":
      return { begin: () => unplug(sites, machine), end: () => plugIn(sites, machine) };
    case "address-moves":
      if (isGateway(who)) return { begin: async () => gateways.reroute(who, await renumber(sites, who)) };
      if (who === "client") return { begin: () => renumber(sites, machine) };
      return { prepare: () => pair.startEndpoint("standby"), begin: () => moveToStandby(sites, machine) };
  }
}

function wanSteps(sites: Sites, how: How): Steps {
  const forward = (value: 0 | 1): Promise<string> => shell(sites, "wire", `sysctl -qw net.ipv4.ip_forward=${value}`);
  if (how === "power-loss") return { begin: () => forward(0) };
  if (how !== "address-moves") return { begin: () => forward(0), end: () => forward(1) };
  const masquerade = `nft 'add table ip provider; add chain ip provider out { type nat hook postrouting priority srcnat; }
    add rule ip provider out ip saddr ${addressOf("entry")} oifname "wan-exit" masquerade'`;
  const address = (verb: string, host: number): string => `ip address ${verb} ${UPLINKS.exit}.${host}/24 dev wan-exit`;
  // Masquerading uses the interface's oldest address, and forgets its connections when that address is removed.
  const addresses = [address("add", 50), address("add", 51), address("delete", 1), address("add", 1)];
  return {
    prepare: () => shell(sites, "wire", "sysctl -qw net.ipv4.conf.all.promote_secondaries=1", ...addresses, masquerade),
    begin: () => shell(sites, "wire", address("delete", 50)),
  };
}

/** Moves the address as VRRP does, with a gratuitous ARP. */
async function moveToStandby(sites: Sites, server: Machine): Promise<void> {
  const address = addressOf(server);
  await shell(sites, server, `ip address delete ${address}/24 dev eth0`);
  await shell(
    sites,
    "standby",
    `ip address add ${address}/24 dev eth0`,
    // With arp_notify, the kernel announces an interface's addresses whenever its MAC address is set.
    "sysctl -qw net.ipv4.conf.eth0.arp_notify=1",
    "ip link set eth0 address 02:00:00:00:00:09",
  );
}
