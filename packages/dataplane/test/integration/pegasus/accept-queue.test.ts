import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import type { IpAddress } from "../../../src/base/addresses/cidr.ts";
import { watchAcceptQueue } from "../../../src/pegasus/shares/accept-queue.ts";
import { FairShares } from "../../../src/pegasus/shares/fair-shares.ts";

const BACKLOG = 100;
const BUSY: IpAddress = { family: 4, value: 1n };
const NEIGHBOUR: IpAddress = { family: 4, value: 2n };
const CONNECT = `
  const [port, count] = process.argv.slice(1).map(Number);
  for (let made = 0; made < count; made += 1) {
    const socket = require("net").connect(port, "127.0.0.1", () => socket.destroy());
  }
`;

test.each([
  [60, []],
  [BACKLOG, [BUSY]],
])("with %d connections in the listener's queue, only a client that crowds it is diverted", async (count, expected) => {
  const server = createServer((socket) => socket.destroy());
  onTestFinished(() => void server.close());
  await once(server.listen({ host: "127.0.0.1", port: 0, backlog: BACKLOG }), "listening");
  const diverted: IpAddress[] = [];
  const shares = new FairShares({ descriptors: 0, memoryBytes: 0, divert: (one) => diverted.push(one), now: () => 0 });
  const countAccepted = watchAcceptQueue((server as unknown as { _handle: { fd: number } })._handle.fd, shares);

  // This process accepts nothing while it waits for the child.
  execFileSync(process.execPath, ["-e", CONNECT, String((server.address() as AddressInfo).port), String(count)]);
  for (let accepted = 0; accepted < 128; accepted += 1) countAccepted(accepted % 32 === 0 ? NEIGHBOUR : BUSY);
  expect(diverted).toEqual(expected);
});
