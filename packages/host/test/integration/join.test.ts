import { createServer } from "node:http";
import { type Backend, memoryBackend } from "@arctic/host";
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { clock, POLL_MS } from "../../src/base/clock.ts";
import { openForTest, type TestNode } from "../support/nodes.ts";

/** A newcomer gives up after ten seconds. After a test has cut the connection, each of its next polls skips 250 ms. */
let skippedMs = 0;
let skipsLeft = 0;
beforeEach(() => {
  const { after } = clock;
  skipsLeft = 0;
  vi.spyOn(clock, "elapsedMs").mockImplementation(() => performance.now() + skippedMs);
  vi.spyOn(clock, "after").mockImplementation((delayMs, callback) => {
    if (delayMs !== POLL_MS || skipsLeft === 0) return after(delayMs, callback);
    skipsLeft -= 1;
    skippedMs += 250;
    return after(0, callback);
  });
});
afterEach(() => void vi.restoreAllMocks());

interface Cut {
  /** Returns true for the first message to drop. `count` is the number of earlier messages, in both directions. */
  isAt(count: number): boolean;
  /** The connection drops all further messages, but stays open. */
  readonly isSilent?: boolean;
  onCut?(): void;
}

/** A connection to a member that the test can cut. */
function connectionTo(member: TestNode, cut?: Cut): MessagePort {
  const near = new MessageChannel();
  const far = new MessageChannel();
  let count = 0;
  let isCut = false;
  // Messages from a node that is closing must not trigger a cut during the next test.
  let isOver = false;
  onTestFinished(() => {
    isOver = true;
  });
  const relayTo = (port: MessagePort) => (event: MessageEvent) => {
    if (!isCut && !isOver && cut?.isAt(count++)) {
      isCut = true;
      cut.onCut?.();
      if (!cut.isSilent) for (const end of [near.port2, far.port1]) end.close();
      skipsLeft = 41;
    }
    if (!isCut) port.postMessage(event.data);
  };
  near.port2.onmessage = relayTo(far.port1);
  far.port1.onmessage = relayTo(near.port2);
  member.accept(far.port2);
  return near.port1;
}

async function copyOf(entries: Promise<ReadonlyMap<string, string>>): Promise<Backend> {
  const copy = memoryBackend();
  await copy.write(await entries);
  return copy;
}

describe("a join that is cut at any of its messages", () => {
  it.each([
    ["the connection ends", "store"],
    ["the connection falls silent", "store"],
    ["the connection ends", "no store"],
    ["the program is killed", "store"],
  ])("can be repeated with its invite if %s (%s), and adds one member", async (accident, kept) => {
    let failures = 0;
    for (let at = 0; ; at += 1) {
      const member = await openForTest();
      const invite = member.invite();
      let store = kept === "store" ? memoryBackend() : undefined;
      let diskAtCut: Promise<ReadonlyMap<string, string>> | undefined;
      const connection = connectionTo(member, {
        isAt: (count) => count === at,
        isSilent: accident === "the connection falls silent",
        onCut: () => {
          diskAtCut = store?.read();
        },
      });
      const reason = await openForTest({ store, invite, connection }).then(
        (joined) => joined.close(),
        (error) => error.reason,
      );
      if (reason === undefined) break;
      failures += 1;
      expect(reason, `message ${at}`).toBe("unreachable");

      if (accident === "the program is killed" && diskAtCut !== undefined) store = await copyOf(diskAtCut);
      const newcomer = await openForTest({ store, invite, connection: connectionTo(member) });
      await newcomer.things.put("hello", at);
      await expect.poll(() => member.things.get("hello", newcomer.id)).toBe(at);
      expect(member.peers(), `message ${at}`).toHaveLength(2);
      await Promise.all([member.close(), newcomer.close()]);
    }
    // The channel takes two messages, the handshake three, and the admission at least two.
    expect(failures).toBeGreaterThanOrEqual(7);
  });
});

it("a join outlasts a stall of its process that is longer than its deadline", async () => {
  const server = createServer().listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  const member = await openForTest({ listen: { server, host: "127.0.0.1" } });
  server.once("connection", () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10_500));
  const newcomer = await openForTest({ invite: member.invite() });
  expect(newcomer.peers()).toHaveLength(2);
});

describe("a join whose answer was lost", () => {
  /** The member has admitted the newcomer, but the newcomer does not know that. */
  async function halfJoined() {
    const member = await openForTest();
    const store = memoryBackend();
    const connection = connectionTo(member, { isAt: () => member.peers().length === 2 });
    await expect(openForTest({ store, invite: member.invite(), connection })).rejects.toThrow("try again");
    return { member, store };
  }

  it.each(["no invite", "another invite"])("ends with %s as the same member", async (how) => {
    const { member, store } = await halfJoined();
    const invite = how === "no invite" ? undefined : member.invite();
    const newcomer = await openForTest({ store, invite, connection: connectionTo(member) });
    expect(member.peers().map(({ id }) => id)).toEqual([member.id, newcomer.id]);
  });

  it("gives way to an invite into another cluster", async () => {
    const { store } = await halfJoined();
    const other = await openForTest();
    const newcomer = await openForTest({ store, invite: other.invite(), connection: connectionTo(other) });
    expect(newcomer.core.node.cluster.id).toBe(other.core.node.cluster.id);
  });
});

describe("an invite that cannot admit", () => {
  it.each(["member", "admin", "device"] as const)("as %s says whether it was used or withdrawn", async (as) => {
    const member = await openForTest();
    const used = member.invite({ as });
    const withdrawn = member.invite({ as });
    await openForTest({ invite: used, connection: connectionTo(member) });
    await member.remove(withdrawn);
    const store = memoryBackend();
    for (const [reason, invite] of Object.entries({ used, withdrawn })) {
      const opening = openForTest({ store, invite, connection: connectionTo(member) });
      await expect(opening).rejects.toMatchObject({ code: "not_admitted", reason });
      expect((await store.read()).size).toBe(0);
    }
    expect(member.peers()).toHaveLength(2);
  });
});
