import { chmodSync, chownSync } from "node:fs";
import { dirname } from "node:path";
import { type Authority, createAuthority } from "@arctic/testkit/agents/authority.ts";
import { describeUnlessMissing, missingForUser } from "@arctic/testkit/base/needs.ts";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { loadLicenseRoots } from "../../src/storage/state/license-roots.ts";

describe("the file of license roots", () => {
  let authority: Authority;
  const load = () => loadLicenseRoots(authority.rootsPath);
  beforeEach(() => {
    authority = createAuthority();
  });
  afterEach(() => authority.remove());

  it.each(["600", "644", "664"])("is accepted with mode %s", (mode) => {
    chmodSync(authority.rootsPath, mode);
    expect(load()).toEqual(authority.roots);
  });

  it("is accepted in a group-writable directory", () => {
    chmodSync(dirname(authority.rootsPath), 0o775);
    expect(load()).toEqual(authority.roots);
  });

  it.each(["646", "666"])("is refused with mode %s", (mode) => {
    chmodSync(authority.rootsPath, mode);
    expect(load).toThrow(/every user can write .*: run chmod 644/);
  });

  describeUnlessMissing(missingForUser(65534), "of another user", () => {
    it("is refused", () => {
      chownSync(authority.rootsPath, 65534, 65534);
      expect(load).toThrow(/must belong to root or to the agent's user/);
    });
  });
});
