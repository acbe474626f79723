import type { Checks } from "../checks.ts";
import type { Machine } from "../emulator.ts";
import type { Host } from "../host.ts";
import { LEAK_PROBE_PORT, packetsInCleartext, watchForCleartext } from "../network.ts";
import { echoed, openLongConnection, serverOf } from "../site.ts";

/** A system that the manual names. */
export interface System {
  readonly machine: Machine;
  /** Shell commands to run before the installation. They fail if the system does not match its name. */
  readonly setUp: string;
  /** Installs the package, so that `arctic` is a command on the host. The default uses apt. */
  readonly install?: (host: Host, deb: string) => Promise<unknown>;
  /** Runs while a rule connects the two hosts' networks. */
  readonly moreChecks?: (checks: Checks, own: Host, other: Host) => Promise<void>;
  /** Shell commands to run while traffic flows, keyed by what they do. */
  readonly events?: Readonly<Record<string, string>>;
  /** Shell commands to run at the end, keyed by what they prove. */
  readonly proofs?: Readonly<Record<string, string>>;
}

export const installByApt = async (host: Host, deb: string): Promise<string> =>
  host.run(`DEBIAN_FRONTEND=noninteractive apt-get install -qy ${await host.put(deb)}`);

/** Joins the system to a second host, and carries traffic in both directions. Throws if a check fails. */
export async function testSystem(
  checks: Checks,
  system: System,
  own: Host,
  other: Host,
  packages: { readonly own: string; readonly other: string },
): Promise<void> {
  const script = (text: string) => own.run(`set -e\n${text}`);
  await checks.check("it boots, and is the system that was named", async () => {
    await Promise.all([own.up(), other.up()]);
    await script(system.setUp);
    process.stdout.write(`  ${await own.run("uname -rm")}\n`);
  });
  await checks.check("Arctic installs", () =>
    Promise.all([(system.install ?? installByApt)(own, packages.own), installByApt(other, packages.other)]),
  );
  await checks.check("it joins a cluster", () => joinNetworks(own, other));
  await checks.check("TCP and UDP pass in both directions", () => expectTraffic(own, other));
  await checks.check("packets between networks have WireGuard's own MTU", () => expectWireguardMtu(other, own));
  await system.moreChecks?.(checks, own, other);
  await checks.check("the same by services, the first of which gives the exit no route to its clients", async () => {
    await other.run("arctic access delete all --yes; for name in a b; do arctic networks delete $name --yes; done");
    await other.run("arctic services create --name in --target-peer site-a --dest-cidr 192.168.1.0/24");
    await own.waitForOutput("ip route show table all | grep -c 192.168.2.0/24", /^0/);
    await expectTrafficFrom(other, own);
    await other.run(
      "arctic services create --name out --source-peer site-a --target-peer site-b --dest-cidr 192.168.2.0/24",
    );
    await expectTrafficFrom(own, other);
  });
  for (const [what, commands] of Object.entries(system.events ?? {}))
    await checks.check(`${what}: no byte is lost, and none leaves in the clear`, async () => {
      await watchForCleartext();
      const hangUp = await openLongConnection(other, own);
      const sending = `sleep infinity | while ! read -t 0.1; do echo secret; done | socat -u - UDP-SENDTO:${serverOf(other)}:${LEAK_PROBE_PORT}`;
      await own.run(`timeout 300 nsenter --net=/run/netns/lan bash -c '${sending}' >/dev/null 2>&1 </dev/null &`);
      await script(commands);
      await expectTraffic(own, other);
      await hangUp();
      const leaked = await packetsInCleartext();
      if (leaked > 0) throw new Error(`${leaked} packets left unencrypted`);
    });
  for (const [what, commands] of Object.entries(system.proofs ?? {})) await checks.check(what, () => script(commands));
}

/** Forms a cluster of the hosts a and b, with a rule that allows everything between their LANs. */
export async function joinNetworks(a: Host, b: Host, ruleFlags = ""): Promise<void> {
  const ticket = /arctic1:[\w-]+/.exec(await b.run("arctic init --name site-b"))?.[0];
  await a.run(`arctic join ${ticket} --name site-a --timeout 300`);
  await b.run("arctic networks add 192.168.2.0/24 --peer site-b --name b");
  await b.run("arctic networks add 192.168.1.0/24 --peer site-a --name a");
  await b.run(`arctic access allow --name all --from all --to all ${ruleFlags}`);
}

export async function expectWireguardMtu(from: Host, to: Host): Promise<void> {
  const ping = `ip route flush cache; ping -c 1 -w ${5 * from.slowness} -M do -s 1392 ${serverOf(to)}`;
  await from.waitForOutput(`nsenter --net=/run/netns/lan sh -c '${ping}'`, /1 received/);
}

/** The other host sends first. Attempts from the emulated host would occupy its only CPU while it applies its plan. */
async function expectTraffic(own: Host, other: Host): Promise<void> {
  await expectTrafficFrom(other, own);
  await expectTrafficFrom(own, other);
}

/** Sends many packets on one connection, because a fast path takes over only after the first few packets. */
async function expectTrafficFrom(from: Host, to: Host): Promise<void> {
  await echoed("TCP", from, to, 12);
  await echoed("UDP", from, to, 12);
  const server = `${serverOf(to)}:7000`;
  await from.run(
    `head -c 300000 /dev/urandom >sent && nsenter --net=/run/netns/lan timeout 60 socat -t 60 - TCP:${server} <sent | cmp - sent`,
  );
  const talk = `exec 3<>/dev/udp/${server.replace(":", "/")}; for n in 1 2 3 4 5; do echo $n >&3; timeout 10 head -n 1 <&3; done`;
  await from.waitForOutput(`nsenter --net=/run/netns/lan bash -c '${talk}' | tr -d '\\n'`, /^12345$/);
}
