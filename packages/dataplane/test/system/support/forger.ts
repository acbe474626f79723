import { type IpAddress, parseSocketAddress } from "../../../src/base/addresses/cidr.ts";
import { MemoryBudget } from "../../../src/pegasus/flows/memory-budget.ts";
import type { Mux } from "../../../src/pegasus/flows/mux.ts";
import type { ResetCode } from "../../../src/pegasus/frames/frame.ts";
import { systemNetwork } from "../../../src/pegasus/link/system-network.ts";
import { PeerLinks } from "../../../src/pegasus/peers/peer-links.ts";
import { openLinkIdentity } from "../../../src/pegasus/workers/identity-store.ts";

/**
 * Simulates a compromised host. It uses its data plane's keys (in FOLDER) to connect to ADDRESS, whose certificate has
 * FINGERPRINT, and opens arbitrary flows. It reads one JSON line for each flow from standard input, and prints the
 * outcome.
 */

export interface Forgery {
  readonly service: string;
  readonly source: string;
  readonly destination: string;
  readonly port: number;
  readonly transparent?: boolean;
  readonly byInterface?: boolean;
}

const [folder = "", address = "", fingerprint = ""] = process.argv.slice(2);
const identity = await openLinkIdentity(folder);
const peer = {
  peerId: "peer_01BX5ZZKBKACTAV9WEVGEMMVRZ",
  addresses: [address],
  port: 61_000,
  tlsFingerprint: fingerprint,
};
// Worker 0 is the data plane that the keys belong to.
const links = new PeerLinks(peer, { network: systemNetwork(identity), worker: 1, memory: new MemoryBudget() });
links.whenUp(10_000, (mux) => {
  if (mux === undefined) throw new Error(links.lastError);
  process.stdout.write("linked\n");
  listen(mux);
});

function listen(mux: Mux): void {
  let text = "";
  process.stdin.on("data", (chunk: Buffer) => {
    const lines = (text + chunk.toString("utf8")).split("\n");
    text = lines.pop() ?? "";
    for (const line of lines) forge(mux, JSON.parse(line) as Forgery);
  });
}

function forge(mux: Mux, { service, source, destination, port, transparent, byInterface }: Forgery): void {
  const flow = mux.open({
    serviceId: service,
    source: { address: addressOf(source), port: 40_000 },
    destination: { address: addressOf(destination), port },
    transparent: transparent === true,
    byInterface: byInterface === true,
  });
  const say = (outcome: "accepted" | ResetCode): void => void process.stdout.write(`outcome ${outcome}\n`);
  flow.attach({
    accepted: () => {
      say("accepted");
      flow.reset("cancelled");
    },
    data: () => {},
    ended: () => {},
    reset: say,
    writable: () => {},
  });
}

function addressOf(text: string): IpAddress {
  const mapped = /^::ffff:(.+)$/.exec(text)?.[1];
  if (mapped !== undefined) return { family: 6, value: (0xffffn << 32n) | addressOf(mapped).value };
  const parsed = parseSocketAddress(text);
  if (parsed === undefined) throw new Error(`${text} is no address`);
  return parsed;
}
