import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { referenceText } from "../support/reference.ts";

const REFERENCE = fileURLToPath(new URL("../../../../docs/reference/cli.md", import.meta.url));
const text = await referenceText();

test("docs/reference/cli.md is up to date", async () => {
  await expect(text).toMatchFileSnapshot(REFERENCE);
});
