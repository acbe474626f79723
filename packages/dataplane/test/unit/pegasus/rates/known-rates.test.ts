import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { openStateDir } from "../../../../src/base/linux/state-dir.ts";
import { KnownRates } from "../../../../src/paths/activity/known-rates.ts";

const sampleOf = (fingerprint: string, localAddress: string, bytesPerMs: number) => ({
  fingerprint,
  address: "192.0.2.2",
  carriesSmallFlows: false,
  bytes: 0,
  resent: 0,
  segmentBytes: 1448,
  roundTripMs: 120,
  baseMs: 100,
  isBacklogged: true,
  rate: { localAddress, bytesPerMs, isLimit: true },
});

async function newFolder() {
  const folder = await mkdtemp(join(tmpdir(), "arctic-rates-"));
  onTestFinished(() => rm(folder, { recursive: true }));
  const open = async () => {
    const rates = new KnownRates(await openStateDir(folder));
    await rates.recall();
    return rates;
  };
  return { folder, open };
}

test("the next data plane knows the last rate of each uplink to each remaining peer", async () => {
  const { open } = await newFolder();
  const rates = await open();
  rates.note(sampleOf("hq", "192.0.2.1", 1000), 0);
  rates.note(sampleOf("hq", "198.51.100.1", 300), 0);
  rates.note(sampleOf("hq", "192.0.2.1", 6000), 0);
  rates.note(sampleOf("gone", "192.0.2.1", 6000), 0);
  rates.keepOnly((fingerprint) => fingerprint === "hq");
  await rates.stop();
  const known = (await open()).all.map(({ localAddress, bytesPerMs, baseMs }) => [localAddress, bytesPerMs, baseMs]);
  expect(known).toEqual([
    ["198.51.100.1", 300, 100],
    ["192.0.2.1", 6000, 100],
  ]);
});

test.each(["", "{", '{"version":2,"rates":[]}', '{"version":1,"rates":[{"bytesPerMs":-1}]}'])(
  "the file %j counts as no rate",
  async (text) => {
    const { folder, open } = await newFolder();
    await writeFile(join(folder, "path-rates.json"), text);
    expect((await open()).all).toEqual([]);
  },
);
