import { expect, it } from "vitest";
import { LOOPBACK, openForTest, type TestNode } from "../support/nodes.ts";

const aliveAt = (node: TestNode) => node.peers().flatMap(({ name, isAlive }) => (isAlive ? [name] : []));
const linksOf = (node: TestNode) => node.core.node.peers.list().filter(({ link }) => link !== undefined).length;

it("does not show a closed client as alive because a stopped server has reported it", async () => {
  const a = await openForTest({ name: "a", listen: LOOPBACK });
  const b = await openForTest({ name: "b", listen: LOOPBACK, invite: a.invite() });
  const ann = await openForTest({ name: "ann", invite: a.invite() });
  const ben = await openForTest({ name: "ben", invite: a.invite() });
  await expect.poll(() => [a, b].map(linksOf)).toEqual([3, 3]);
  const reportsAboutBen = () => [a, ann].map(({ core }) => core.node.peers.get(ben.id as never)?.reachedBy);
  await expect.poll(reportsAboutBen).toEqual([2, 2]);

  await b.close();
  await expect.poll(reportsAboutBen).toEqual([1, 1]);
  expect(aliveAt(ann)).toContain("ben");
  await ben.close();
  for (const node of [a, ann]) await expect.poll(() => aliveAt(node)).toEqual(["a", "ann"]);
});

it("follows a client that goes offline and returns, through a server", async () => {
  const hub = await openForTest({ name: "hub", listen: LOOPBACK });
  const watcher = await openForTest({ name: "watcher", invite: hub.invite() });
  const far = await openForTest({ name: "far", invite: hub.invite() });
  for (const isOnline of [true, false, true, false]) {
    far.setOnline(isOnline);
    await expect.poll(() => aliveAt(watcher).includes("far")).toBe(isOnline);
  }
});

it("shows all clients of a server as alive, although a report names only 64 of them", async () => {
  const hub = await openForTest({ name: "hub", listen: LOOPBACK });
  const invite = hub.invite({ uses: 70 });
  const clients: TestNode[] = [];
  // Ephemeral nodes verify each other's leases. With 70 nodes in one process, that alone takes a third of a core.
  while (clients.length < 70)
    clients.push(await openForTest({ name: `client ${clients.length}`, invite, ephemeral: false }));
  const [first, last] = [clients[0], clients[69]] as [TestNode, TestNode];
  await expect.poll(() => aliveAt(first), { timeout: 60_000 }).toHaveLength(71);
  await last.close();
  await expect.poll(() => aliveAt(first), { timeout: 60_000 }).toHaveLength(70);
}, 180_000);
