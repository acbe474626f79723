import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { isInUserNamespace } from "../../../src/linux/user-namespace.ts";

const folder = mkdtempSync(join(tmpdir(), "arctic-uid-map-"));
afterAll(() => rmSync(folder, { recursive: true }));

test.each([
  ["the host", "         0          0 4294967295\n", false],
  ["a container of root's own", "         0          0 4294967295\n", false],
  ["an unprivileged container", "         0 1000079360      65536\n", true],
])("%s", (_, map, expected) => {
  writeFileSync(join(folder, "uid_map"), map);
  expect(isInUserNamespace(join(folder, "uid_map"))).toBe(expected);
});

test("a kernel without user namespaces", () => {
  expect(isInUserNamespace(join(folder, "missing"))).toBe(false);
});
