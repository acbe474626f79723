import { expect, test } from "vitest";
import * as TIMERS from "../../../../src/pegasus/flows/timers.ts";
import { KEPT_PEERS } from "../../../../src/pegasus/peers/links-by-peer.ts";
import type { PeerLinks } from "../../../../src/pegasus/peers/peer-links.ts";
import { FAR_ADDRESS, simulate } from "../lines/simulated-lines.ts";
import type { Line } from "../lines/simulated-network.ts";

const newLine = (): Line => ({ roundTripMs: 40, mbit: 100, dead: [] });

test("a retired exit serves new flows for as long as the entry has no new session", () => {
  const { time, entry, exit, refusing } = simulate([newLine()]);
  refusing.add(FAR_ADDRESS);
  exit.retire();
  time.run(60_000);
  expect([entry.linksTo("exit")?.mux !== undefined, exit.isServing]).toEqual([true, true]);
});

test("a retired exit ends the session of a replaced entry, and hands its connections over", () => {
  const line = newLine();
  const { time, exit, connect, rebootEntry, handedOver } = simulate([line]);
  connect();
  exit.retire();
  line.dead = [0, 1];
  rebootEntry();
  time.run(1000);
  exit.endOrphans("entry", 0);
  time.run(TIMERS.orphanedSessionMs + 1);
  expect([exit.hasFlowsOf("entry"), handedOver.byExit.length]).toEqual([false, 1]);
});

test("a retired entry hands its lost connections over, and a current entry reports them", () => {
  const retired = simulate([newLine()]);
  retired.connect();
  retired.entry.retire();
  retired.exit.close("the worker has died");
  retired.time.run(5000);

  const { time, entry, aborted } = simulate([newLine()]);
  entry.addLost((entry.linksTo("exit") as PeerLinks).peer, retired.handedOver.byEntry);
  time.run(5000);
  expect(aborted.atExit).toEqual([1]);
});

test("a refusal at an address that has never answered counts only after the peer had time to offer a link", () => {
  const line: Line = { ...newLine(), dead: [0, 1] };
  const { time, entry, refusing } = simulate([line], { hidden: 1, otherPeers: KEPT_PEERS });
  refusing.add(FAR_ADDRESS);
  const links = entry.linksTo("exit");
  time.run(2 * TIMERS.clientLinkWaitMs);
  expect(links?.mayReturnSoon).toBe(true);
  time.run(TIMERS.reverseDialLongestMs);
  expect(links?.mayReturnSoon).toBe(false);
});
