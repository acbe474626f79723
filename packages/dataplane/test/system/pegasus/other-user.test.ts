import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { startPair } from "@arctic/testkit/dataplanes/pair.ts";
import { routed } from "@arctic/testkit/dataplanes/plans.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { expect, onTestFinished, test } from "vitest";

const without = (capabilities: string) => ["setpriv", `--bounding-set=${capabilities}`];
const HOLD = "exec 3<>/dev/tcp/10.71.3.2/9000 && echo open && cat <&3";

describeUnlessMissing(await missingForWorld(), "workers that run as another user than the former ones", () => {
  test.each([
    ["from root to their own", without("-setuid"), []],
    ["from their own to root", [], without("-setuid")],
    ["in the host's namespace", without("-setuid,-sys_admin"), without("-sys_admin")],
  ])("start at once, and reset the open connections: %s", async (_, before, after) => {
    const pair = await startPair(["--workers", "2"], undefined, before);
    onTestFinished(() => pair.destroy());
    await pair.apply([routed("entry")], [routed("exit")]);
    await Promise.all([pair.active("a"), pair.active("b")]);
    const held = pair.world.start("client", "bash", "-c", HOLD);
    await held.waitFor(/open/);

    await Promise.all(
      (["a", "b"] as const).map(async (host) => {
        pair.client(host).close();
        await pair.process(host).end("SIGKILL");
        await pair.restart(host, [], after);
        expect(pair.process(host).output()).toContain("former_workers_reset");
      }),
    );

    await expect.poll(() => pair.ask("tcp", "10.71.3.2", 3)).toMatchObject({ outcome: "answered" });
    await held.waitFor(/Connection reset by peer/);
  });
});
