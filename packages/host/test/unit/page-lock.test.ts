import { afterEach, expect, it, vi } from "vitest";
import { lockPage } from "../../src/base/page-lock.ts";

afterEach(() => vi.unstubAllGlobals());

it("a page without a secure context is told what to do", async () => {
  vi.stubGlobal("navigator", {});
  await expect(lockPage("store")).rejects.toThrow(/^this page cannot keep a store.* HTTPS/);
});
