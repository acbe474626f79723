import type { TLSSocket } from "node:tls";
import { afterEach, expect, test } from "vitest";
import type { PegasusPeer } from "../../src/pegasus/contract.ts";
import { MemoryBudget } from "../../src/pegasus/flows/memory-budget.ts";
import { createTlsIdentity, type TlsIdentity } from "../../src/pegasus/link/certificate.ts";
import { LinkServer } from "../../src/pegasus/link/link-server.ts";
import { PeerLinks } from "../../src/pegasus/link/peer-links.ts";
import { ReverseDialer } from "../../src/pegasus/link/reverse-dialer.ts";
import { freePort } from "./pegasus/splice-world.ts";

const cleanUps: (() => void)[] = [];
afterEach(() => {
  for (const cleanUp of cleanUps.splice(0).reverse()) cleanUp();
});

const [entry, exit] = [createTlsIdentity(), createTlsIdentity()];

function peerOf({ tlsFingerprint }: TlsIdentity, port: number, addresses: readonly string[]): PegasusPeer {
  return { peerId: "peer_01ARZ3NDEKTSV4RRFFQ69G5FAA", addresses, port, tlsFingerprint };
}

interface Events {
  readonly onReverse?: (socket: TLSSocket) => void;
  readonly onLost?: () => void;
}

async function serve(identity: TlsIdentity, { onReverse = (socket) => socket.destroy(), onLost = () => {} }: Events) {
  const port = await freePort();
  const server = await LinkServer.listen({
    ...{ identity, port, worker: 0, workers: 1, memory: new MemoryBudget() },
    ...{ isKnown: () => true, isPeerAddress: () => true, hasFormerWorkers: () => false, onReverse, onLost },
    onOpen: (flow) => flow.reset("not_admitted"),
  });
  cleanUps.push(() => {
    server.close("the test is over");
    server.stopListening();
  });
  return { port, server };
}

test("an exit that cannot be dialled opens the links itself, and again after it has lost them", async () => {
  const common = { memory: new MemoryBudget(), worker: 0 };
  // The entry knows no address of the exit.
  const links = new PeerLinks(peerOf(exit, 1, []), { ...common, identity: entry });
  cleanUps.push(() => links.close("the test is over"));
  let offered = 0;
  const onReverse = (socket: TLSSocket) => {
    offered++;
    links.offer({ socket, where: "a reverse link" });
  };
  const atEntry = await serve(entry, { onReverse });
  const atExit = await serve(exit, { onLost: () => dialer.lost() });
  const dialer = new ReverseDialer(peerOf(entry, atEntry.port, ["127.0.0.1"]), {
    ...{ ...common, identity: exit },
    isDialledBy: ({ tlsFingerprint }) => atExit.server.isDialledBy(tlsFingerprint),
    serve: (socket, fingerprint, used) => void atExit.server.serve(socket, fingerprint, used),
  });
  cleanUps.push(() => dialer.close());
  await expect.poll(() => links.openCount, { timeout: 30_000 }).toBe(2);
  const { mux } = links;
  const offeredBefore = offered;
  for (const link of atExit.server.links) link.close("cut by the test");
  // Both may be back before the test sees them closed.
  await expect.poll(() => offered, { timeout: 30_000 }).toBeGreaterThanOrEqual(offeredBefore + 2);
  await expect.poll(() => links.openCount, { timeout: 30_000 }).toBe(2);
  // The session and its flows have survived.
  expect(links.mux).toBe(mux);
});
