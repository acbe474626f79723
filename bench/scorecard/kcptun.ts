import type { Line } from "@arctic/testkit/hosts/emulated-line.ts";
import type { Child, World } from "@arctic/testkit/hosts/world.ts";

export interface KcptunEnds<H extends string> {
  /** `listens` and `target` are each an address and a port. */
  readonly entry: { readonly host: H; readonly listens: string };
  readonly exit: { readonly host: H; readonly address: string };
  readonly target: string;
}

/**
 * Runs kcptun between two gateways, with encryption like Arctic. Its window is twice the path's bandwidth-delay product.
 * Returns both processes.
 */
export async function startKcptun<H extends string>(
  world: World<H>,
  line: Line,
  { entry, exit, target }: KcptunEnds<H>,
): Promise<Child[]> {
  const window = Math.ceil((2 * line.downMbit * line.roundTripMs * 1000) / (1_350 * 8)) + 32;
  const flags = `--mode fast --crypt aes-128 --nocomp --datashard 0 --parityshard 0 --smuxbuf ${32 << 20}`;
  const start = (host: H, command: string) =>
    world.start(host, ...`${command} ${flags} --sndwnd ${window} --rcvwnd ${window}`.split(" "));
  const ends = [
    start(exit.host, `kcptun-server --listen ${exit.address}:29900 --target ${target}`),
    start(entry.host, `kcptun-client --localaddr ${entry.listens} --remoteaddr ${exit.address}:29900`),
  ];
  for (const end of ends) await end.waitFor(/key derivation done/);
  return ends;
}
