/**
 * Gives the clients and servers of tests Linux's default congestion control. A kernel that defaults to BBR hides
 * stalls that users see.
 */

interface Hosts<H extends string> {
  inside(host: H, ...argv: string[]): Promise<string>;
}

/**
 * A namespace may only choose a default from the machine's `tcp_allowed_congestion_control`, but a route may name any
 * algorithm. Routes that are added later fall back to Reno, which is always allowed, and reacts to loss as CUBIC does.
 */
const USE_CUBIC = `
sysctl -qw net.ipv4.tcp_congestion_control=cubic 2>/dev/null || true
[ "$(sysctl -n net.ipv4.tcp_congestion_control)" != cubic ] || exit 0
sysctl -qw net.ipv4.tcp_congestion_control=reno
for family in -4 -6; do
  ip $family route show | sed -E '/^fe80|congctl/d; s/ linkdown//; s/.*/route change & congctl cubic/' | ip $family -batch -
done`;

/**
 * Makes the hosts' TCP connections use CUBIC. Call this after the hosts have their routes.
 * `ARCTIC_TEST_CONGESTION=kernel` keeps the kernel's default. The benchmarks do the same, because benchmarks that
 * compare algorithms choose their own.
 */
export async function useCubic<H extends string>(world: Hosts<H>, hosts: readonly H[]): Promise<void> {
  if (process.env.ARCTIC_TEST_CONGESTION === "kernel") return;
  await Promise.all(hosts.map((host) => world.inside(host, "sh", "-ec", USE_CUBIC)));
}
