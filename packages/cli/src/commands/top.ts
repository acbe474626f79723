import { setTimeout as sleep } from "node:timers/promises";
import { isMissing, mergeTop, topRowsToAsk } from "@arctic/client/portable";
import * as Flags from "@oclif/core/flags";
import { CLEAR_SCREEN } from "../flags/watch-flags.ts";
import { EXIT } from "../host/failure.ts";
import { outputFormat } from "../oclif/base-command.ts";
import { ClusterCommand } from "../oclif/cluster-command.ts";
import { integerFlag } from "../oclif/read-flags.ts";
import { gatewaysToAsk, pollThrough } from "../traffic/gateways.ts";
import { topText } from "../traffic/view.ts";

export default class Top extends ClusterCommand {
  static override summary = "Show the busiest clients, servers and ports.";
  static override description =
    "Every gateway measures for one second, and each flow counts once. Download is the direction from servers to clients. " +
    "With --peer, it shows all flows through that gateway, and so what fills its uplink. It waits a few seconds for a gateway, " +
    "or as long as --timeout says. Exit code 6: some gateways could not be asked.";
  static override examples = ["arctic top", "arctic top --peer lyon", "arctic top --limit 3 --json"];
  static override flags = {
    limit: integerFlag({
      min: 1,
      max: 100,
      helpValue: "COUNT",
      summary: "Show at most this many rows in each list. Default: 10, or as many as fit on the screen.",
    }),
    watch: Flags.boolean({
      char: "w",
      allowNo: true,
      summary: "Repeat until Ctrl-C. Default: only for a table on a terminal.",
    }),
    interval: integerFlag({
      min: 1,
      max: 3600,
      helpValue: "SECONDS",
      summary: "Refresh interval. Default: 2.",
    }),
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(Top);
    const { limit = 10, interval = 2 } = flags;
    const isScreen = process.stdout.isTTY === true && outputFormat(flags) === "table";
    const isLive = flags.watch ?? isScreen;
    const redraws = isLive && isScreen;
    const patienceMs = (flags.timeout ?? (isLive ? 3 : 5)) * 1000;
    const { client } = await this.connect(flags);
    const poll = pollThrough(client, patienceMs, (gateway) => gateway.getTop({ limit: topRowsToAsk(limit) }));
    while (true) {
      const nextAt = performance.now() + interval * 1000;
      const replies = await poll(await gatewaysToAsk(client, flags.peer));
      const view = mergeTop(replies, flags.peer === undefined ? "cluster" : "gateway", limit);
      const height =
        redraws && flags.limit === undefined && process.stdout.rows > 0 ? process.stdout.rows - 1 : Infinity;
      if (redraws) process.stdout.write(CLEAR_SCREEN);
      this.print(flags, view, (paint) => topText(view, paint, height));
      if (!isLive) {
        if (view.gateways.some(isMissing)) process.exitCode = EXIT.partial;
        return;
      }
      await sleep(Math.max(0, nextAt - performance.now()));
    }
  }
}
