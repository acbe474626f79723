import { closeSync, openSync } from "node:fs";
import { makeHosts, type World } from "@arctic/testkit/hosts/world.ts";
import { onTestFinished } from "vitest";
import { enterNamespace, openOwnNamespace, type Within } from "../../../src/base/linux/namespace.ts";

export interface TestNamespace {
  readonly world: World<"host">;
  /** Runs a shell script in the namespace. */
  shell(script: string): Promise<string>;
  /** Runs a function of this process in the namespace. */
  readonly within: Within;
}

/** Creates a network namespace that is removed when the test ends. */
export async function testNamespace(): Promise<TestNamespace> {
  const world = await makeHosts(["host"]);
  const outside = openOwnNamespace();
  const inside = openSync(`/run/netns/${world.name("host")}`, "r");
  onTestFinished(async () => {
    for (const fd of [outside, inside]) closeSync(fd);
    await world.destroy();
  });
  return {
    world,
    shell: (script) => world.inside("host", "sh", "-ec", script),
    within: (work) => {
      enterNamespace(inside);
      try {
        return work();
      } finally {
        enterNamespace(outside);
      }
    },
  };
}
