import { expect, test } from "vitest";
import { requireKernel } from "../../../src/linux/kernel-version.ts";

test("a kernel that is too old is refused by name, with what to do", () => {
  for (const release of ["4.19.0-27-amd64", "5.4.0-200-generic", "3.10.0-1160.el7.x86_64"])
    expect(() => requireKernel(release)).toThrow(
      `Linux ${release}, and Arctic needs 5.10 or later: upgrade the kernel`,
    );
  for (const release of ["5.10.0-32-amd64", "5.15.167.4-microsoft-standard-WSL2", "6.18.44", "7.0.0-rc1"])
    expect(() => requireKernel(release)).not.toThrow();
});
