import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { startPair } from "@arctic/testkit/dataplanes/pair.ts";
import { onLan, routed } from "@arctic/testkit/dataplanes/plans.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { expect, onTestFinished, test } from "vitest";
import { KERNEL_WIREGUARD, standIns } from "./stand-ins.ts";

/** Logs each command and its input on one line. */
const NOTE = `if [[ $* == *" -" ]]; then
  input=$(cat); echo "\${0##*/} $* < \${input//$'\\n'/, }" >>$FOLDER/commands; exec $REAL "$@" <<<"$input"
fi
echo "\${0##*/} $*" >>$FOLDER/commands; exec $REAL "$@"`;

/** All other commands count as writes. */
const READS = [
  /^ip .*-j -batch - < (addr|rule show), (neigh|route) show [\w ]*$/,
  /^ip (-d -j address|-4 neigh) show/,
  /^tc class show /,
  /^nft --terse (--json )?list /,
  /^wg show /,
];

describeUnlessMissing(await missingForWorld(), "a reconcile that finds no difference", () => {
  test("writes nothing, whether a timer, the agent or another program's table causes it", async () => {
    const { folder, wrapper } = standIns({ ip: `${KERNEL_WIREGUARD}\n${NOTE}`, tc: NOTE, nft: NOTE, wg: NOTE });
    const pair = await startPair(["--reconcile-interval", "1"], undefined, wrapper);
    onTestFinished(() => pair.destroy());
    expect((await pair.client("a").identity()).tunnel_backend).toBe("kernel");
    const servicesOf = (role: "entry" | "exit") => [{ ...routed(role), bandwidth_limit_mbps: 100 }, onLan(role)];
    const apply = () => pair.apply(servicesOf("entry"), servicesOf("exit"));
    await apply();
    await Promise.all([pair.active("a"), pair.active("b")]);

    const log = join(folder, "commands");
    const commands = () => readFileSync(log, "utf8").split("\n").filter(Boolean);
    const reconciles = () => commands().filter((line) => line === "ip -d -j address show dev tempest0").length;
    const writesOfOneRound = async (): Promise<string[]> => {
      writeFileSync(log, "");
      await apply();
      for (const host of ["a", "b"] as const)
        await pair.world.inside(host, "nft", "add table inet other; delete table inet other");
      await expect.poll(reconciles, { timeout: 60_000 }).toBeGreaterThanOrEqual(8);
      return commands().filter((line) => !READS.some((pattern) => pattern.test(line)));
    };
    // At first the tunnel may still be searching for its endpoint and its MTU.
    await expect.poll(writesOfOneRound, { timeout: 120_000 }).toEqual([]);

    // Check that the same reconciliation does repair a real difference.
    await pair.world.behindVeth(
      "a",
      "nsenter",
      "-t",
      String(pair.process("a").process.pid),
      "-m",
      "wg",
      "set",
      "tempest0",
      "listen-port",
      "9",
    );
    await expect.poll(commands, { timeout: 60_000 }).toContain("wg set tempest0 listen-port 51840");
  }, 300_000);
});
