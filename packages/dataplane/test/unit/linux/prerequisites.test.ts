import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { isInUserNamespace, missingCapabilities, requireKernel } from "../../../src/base/linux/prerequisites.ts";

const folder = mkdtempSync(join(tmpdir(), "arctic-prerequisites-"));
afterAll(() => rmSync(folder, { recursive: true }));

test.each([
  ["the host", "         0          0 4294967295\n", false],
  ["a container of root's own", "         0          0 4294967295\n", false],
  ["an unprivileged container", "         0 1000079360      65536\n", true],
])("the user namespace is recognised: %s", (_, map, expected) => {
  writeFileSync(join(folder, "uid_map"), map);
  expect(isInUserNamespace(join(folder, "uid_map"))).toBe(expected);
});

test("a kernel without user namespaces counts as the host", () => {
  expect(isInUserNamespace(join(folder, "missing"))).toBe(false);
});

test.each([
  ["all of them", "000001ffffffffff", []],
  ["all but CAP_SETUID, as after User=root under systemd 257", "000001ffffffff7f", ["CAP_SETUID"]],
  ["those of an older unit", "00000000000031e1", ["CAP_NET_BIND_SERVICE", "CAP_SYS_ADMIN"]],
])("missing capabilities are found in a process with %s", async (_, mask, expected) => {
  const status = join(folder, "status");
  writeFileSync(status, `Name:\tnode\nCapPrm:\t000001ffffffffff\nCapEff:\t${mask}\nCapBnd:\t000001ffffffffff\n`);
  expect(await missingCapabilities(status)).toEqual(expected);
});

test("a kernel that is too old is refused by name, with what to do", () => {
  for (const release of ["4.19.0-27-amd64", "5.4.0-200-generic", "3.10.0-1160.el7.x86_64"])
    expect(() => requireKernel(release)).toThrow(
      `Linux ${release}, and Arctic needs 5.10 or later: upgrade the kernel`,
    );
  for (const release of ["5.10.0-32-amd64", "5.15.167.4-microsoft-standard-WSL2", "6.18.44", "7.0.0-rc1"])
    expect(() => requireKernel(release)).not.toThrow();
});
