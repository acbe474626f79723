import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { startCarryingPair } from "@arctic/testkit/dataplanes/pair.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { expect, onTestFinished, test } from "vitest";

describeUnlessMissing(await missingForWorld(), "a data plane that starts slowly after a crash", () => {
  test("refuses no connection before the kernel has its rules, and keeps the crash for bug reports", async () => {
    const pair = await startCarryingPair();
    onTestFinished(() => pair.destroy());
    const { folder } = pair.world;
    // The tunnel starts after the new workers, and before their rules.
    const waiting = join(folder, "waiting");
    const open = join(folder, "open");
    const gate = `[ "$1" != -f ] || { touch ${waiting}; until [ -e ${open} ]; do sleep 0.1; done; }`;
    writeFileSync(join(folder, "wireguard-go"), `#!/bin/sh\n${gate}\nPATH=\${PATH#*:} exec wireguard-go "$@"\n`, {
      mode: 0o755,
    });
    pair.client("a").close();
    await pair.process("a").end("SIGKILL");

    const restarted = pair.restart("a", [], ["env", `PATH=${folder}:${process.env.PATH}`]);
    // A kernel with WireGuard never runs the gate.
    await expect.poll(() => existsSync(waiting) || pair.process("a").output().includes("dataplane_started")).toBe(true);
    const answers = [];
    for (let round = 0; round < 2; round += 1) answers.push(await pair.ask("tcp", "10.71.3.2", 3));
    writeFileSync(open, "");
    await restarted;
    answers.push(await pair.ask("tcp", "10.71.3.2", 3));
    expect(answers.map(({ outcome }) => outcome)).toEqual(["answered", "answered", "answered"]);
    await pair.process("a").waitFor(/former_workers_ended/);

    const { texts } = await pair.client("a").inspect(true);
    expect(texts.find(({ name }) => name.includes("crash"))?.text).toContain("ended without a message");
  });
});
