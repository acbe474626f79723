import { createBatch, createDeviceKeys } from "@arctic/client/internal";
import * as controlplane from "@arctic/controlplane";
import { expect, test } from "vitest";
import * as planner from "../../src/index.ts";

test("the earlier name has the control plane's exports, and those that have moved or were renamed", () => {
  expect({ ...planner }).toEqual({
    ...controlplane,
    createBatch,
    createDeviceKeys,
    mistakesIn: controlplane.refusalsIn,
  });
});
