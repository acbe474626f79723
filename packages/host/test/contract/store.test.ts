import { mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { backendContract, refusesSecondOpening } from "@arctic/testkit/contracts/backend-contract.ts";
import { afterAll, describe, expect, it } from "vitest";
import { memoryBackend } from "../../src/store/backend.ts";
import { sqliteBackend } from "../../src/store/sqlite.ts";

const folder = mkdtempSync(join(tmpdir(), "arctic-backend-"));
afterAll(() => rmSync(folder, { recursive: true, force: true }));
let files = 0;
const newFile = () => {
  files += 1;
  return join(folder, `${files}.db`);
};

describe("a store in memory", () => {
  it.each(Object.entries(backendContract))("%s", async (_, check) => {
    const backend = memoryBackend();
    await check(async () => backend);
  });
});

describe("a store in a SQLite file", () => {
  it.each(Object.entries({ ...backendContract, "is open only once": refusesSecondOpening }))("%s", async (_, check) => {
    const path = newFile();
    await check(() => sqliteBackend(path));
  });

  it("is readable only by its owner", async () => {
    const path = newFile();
    const backend = await sqliteBackend(path);
    await backend.write(new Map([["a", "1"]]));
    for (const name of readdirSync(folder).filter((one) => join(folder, one).startsWith(path)))
      expect(statSync(join(folder, name)).mode & 0o077, name).toBe(0);
    await backend.close();
  });
});
