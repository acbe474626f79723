import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { openStateDir } from "../../src/base/linux/state-dir.ts";
import { DEVICE_HANDSHAKES_FILE, HandshakeLog } from "../../src/tempest/handshake-log.ts";

const iso = (time: number) => new Date(time).toISOString();

async function newStateDir() {
  const path = mkdtempSync(join(tmpdir(), "arctic-handshakes-"));
  onTestFinished(() => rmSync(path, { recursive: true, force: true }));
  return openStateDir(path);
}

test("a successor knows the saved handshakes, and vouches only for its own lifetime", async () => {
  const state = await newStateDir();
  const first = new HandshakeLog(state, () => 1_000);
  first.record(new Map([["laptop", { handshakeAt: 2_000 }]]));
  first.record(new Map([["laptop", {}]]).set("phone", {}));
  await first.save();
  const second = new HandshakeLog(state, () => 9_000);
  expect(await second.history()).toEqual({ complete_since: iso(9_000), handshakes: { laptop: iso(2_000) } });
});

test("a damaged file counts as empty, and a lost interface restarts the observation", async () => {
  const state = await newStateDir();
  writeFileSync(join(state.path, DEVICE_HANDSHAKES_FILE), "{");
  let now = 1_000;
  const log = new HandshakeLog(state, () => now);
  now = 5_000;
  log.markGap();
  expect(await log.history()).toEqual({ complete_since: iso(5_000), handshakes: {} });
});

test("the log does not vouch for the time of a handshake that it has dropped", async () => {
  const log = new HandshakeLog(await newStateDir(), () => 0);
  log.record(new Map(Array.from({ length: 10_001 }, (_, at) => [`key-${at}`, { handshakeAt: 1_000 + at }])));
  await log.save();
  const { complete_since, handshakes } = await log.history();
  expect([complete_since, handshakes["key-0"], handshakes["key-1"]]).toEqual([iso(1_000), undefined, iso(1_001)]);
});
