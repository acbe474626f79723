import { setTimeout as sleep } from "node:timers/promises";
import { joinNetworks, TOWARD_B } from "@arctic/testkit/dataplanes/networks.ts";
import type { Pair } from "@arctic/testkit/dataplanes/pair.ts";
import type { World } from "@arctic/testkit/hosts/world.ts";
import { namespaceNamed, pidsOf } from "./load.ts";
import { arcticTestbed, forwarding, prepared, serve, type Testbed, testbedOf } from "./testbeds.ts";

/** The testbeds in which a tunnel carries all traffic, including TCP. */

/** A command that runs its arguments with another build of wireguard-go. Each host has its own mount namespace. */
const withWireguard = (file: string | undefined): string[] =>
  file === undefined ? [] : ["sh", "-ec", 'mount --bind "$0" "$(command -v wireguard-go)"; exec "$@"', file];

/** Two data planes with a network each, and a rule with `--no-proxy` from the client's network to the server's. */
export async function tempestTestbed(wireguardFile?: string): Promise<Testbed & { readonly pair: Pair }> {
  const testbed = await arcticTestbed(1, undefined, [], withWireguard(wireguardFile));
  const { pair } = testbed;
  await joinNetworks(pair);
  await Promise.all([pair.active("a"), pair.active("b")]);
  return {
    ...testbed,
    name: "tempest",
    relays: () => wireguards(testbed.world),
    carried: async () => (await pair.service("a", TOWARD_B)).tempest.bytes_in,
  };
}

/** A bare wireguard-go on a and b, with routes through it. */
export async function rawTunnelTestbed(wireguardFile?: string): Promise<Testbed> {
  const world = await prepared(async (made) => {
    await serve(made);
    for (const host of ["a", "b"] as const) {
      await forwarding(made, host);
      // Each interface needs its own name, because both processes share the folder of the control socket.
      const tunnel = made.start(host, ...withWireguard(wireguardFile), "sh", "-c", RAW_TUNNEL, "sh", made.folder, host);
      await tunnel.waitFor(/key made/);
    }
    for (const host of ["a", "b"] as const) await made.file(`${host}.go`, "");
    await sleep(1_000);
  });
  return testbedOf("wireguard-go", world, [/^wireguard-go/], async () => undefined);
}

const wireguards = (world: World): number[] =>
  (["a", "b"] as const).flatMap((host) => pidsOf(namespaceNamed(world.name(host)), /^wireguard-go/));

/**
 * Takes FOLDER and HOST. Generates a key, waits for the other host's key, and connects the two hosts. Exits when the
 * tunnel does.
 */
const RAW_TUNNEL = `
set -e
folder=$1 host=$2
[ $host = a ] && other=b number=1 peer=10.71.2.2 far=10.71.3.0/24 || { other=a number=2 peer=10.71.2.1 far=10.71.1.0/24; }
LOG_LEVEL=error WG_PROCESS_FOREGROUND=1 wireguard-go -f raw0 > $folder/$host.log 2>&1 &
until wg show raw0 > /dev/null 2>&1; do sleep 0.05; done
umask 077; wg genkey > $folder/$host.wg; wg pubkey < $folder/$host.wg > $folder/$host.pub
echo key made
until [ -e $folder/$host.go ]; do sleep 0.05; done
wg set raw0 private-key $folder/$host.wg listen-port 51840 peer $(cat $folder/$other.pub) allowed-ips 0.0.0.0/0 endpoint $peer:51840
ip addr add 10.77.0.$number/24 dev raw0
ip link set raw0 mtu 1420 up
ip route add $far dev raw0
wait
`;
