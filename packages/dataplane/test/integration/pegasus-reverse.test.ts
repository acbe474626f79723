import { afterEach, expect, test } from "vitest";
import type { PegasusPeer } from "../../src/pegasus/contract.ts";
import { MemoryBudget } from "../../src/pegasus/flows/memory-budget.ts";
import { createTlsIdentity, type TlsIdentity } from "../../src/pegasus/link/certificate.ts";
import { systemNetwork } from "../../src/pegasus/link/system-network.ts";
import type { AuthenticatedSocket } from "../../src/pegasus/peers/network.ts";
import { PeerLinks } from "../../src/pegasus/peers/peer-links.ts";
import { ReverseDialer } from "../../src/pegasus/peers/reverse-dialer.ts";
import { serveLinks } from "./pegasus/served.ts";
import { freePort } from "./pegasus/splice-world.ts";

const cleanUps: (() => void)[] = [];
afterEach(() => {
  for (const cleanUp of cleanUps.splice(0).reverse()) cleanUp();
});

const entry = createTlsIdentity();
const exit = createTlsIdentity();

function peerOf({ tlsFingerprint }: TlsIdentity, port: number, addresses: readonly string[]): PegasusPeer {
  return { peerId: "peer_01ARZ3NDEKTSV4RRFFQ69G5FAA", addresses, port, tlsFingerprint };
}

interface Events {
  readonly onReverse?: (connection: AuthenticatedSocket) => void;
  readonly onLost?: () => void;
}

async function serve(identity: TlsIdentity, events: Events) {
  const port = await freePort();
  const { server, stop } = await serveLinks({ identity, port, ...events });
  cleanUps.push(stop);
  return { port, server };
}

test("an exit that cannot be dialled opens the links itself, and again after it has lost them", async () => {
  const common = { memory: new MemoryBudget(), worker: 0 };
  // The entry has no address for the exit.
  const links = new PeerLinks(peerOf(exit, 1, []), { ...common, network: systemNetwork(entry) });
  cleanUps.push(() => links.close("the test is over"));
  let offered = 0;
  const onReverse = (connection: AuthenticatedSocket) => {
    offered++;
    links.offer(connection);
  };
  const atEntry = await serve(entry, { onReverse });
  const atExit = await serve(exit, { onLost: () => dialer.lost() });
  const dialer = new ReverseDialer(peerOf(entry, atEntry.port, ["127.0.0.1"]), {
    network: systemNetwork(exit),
    isDialledBy: ({ tlsFingerprint }) => atExit.server.isDialledBy(tlsFingerprint),
    serve: (connection, used) => void atExit.server.serve(connection, used),
  });
  cleanUps.push(() => dialer.close());
  await expect.poll(() => links.openCount, { timeout: 30_000 }).toBe(2);
  const { mux } = links;
  const offeredBefore = offered;
  for (const link of atExit.server.links) link.close("cut by the test");
  // Both links may reconnect before the test sees that they were closed.
  await expect.poll(() => offered, { timeout: 30_000 }).toBeGreaterThanOrEqual(offeredBefore + 2);
  await expect.poll(() => links.openCount, { timeout: 30_000 }).toBe(2);
  // The session and its flows have survived.
  expect(links.mux).toBe(mux);
});
