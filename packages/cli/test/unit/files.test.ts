import { expect, test } from "vitest";
import { overwrite } from "../../src/host/files.ts";

test("a failed write names the file and the cause", () => {
  expect(() => overwrite("/dev/full", "text", "the compose file")).toThrow(
    "cannot write the compose file /dev/full: no space left on the device.",
  );
});
