import { spawnSync } from "node:child_process";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { expect, test } from "vitest";
import { everyTableOf, GATEWAYS_AND_RELAY } from "../../unit/networks/every-table.ts";

const IN_USER_NAMESPACE = ["--map-root-user", "--net"];

const missing =
  (await missingForWorld()) ??
  (spawnSync("unshare", [...IN_USER_NAMESPACE, "true"]).status === 0 ? undefined : "no user namespaces");

describeUnlessMissing(missing, "this kernel in a user namespace", () => {
  test.each(Object.entries(GATEWAYS_AND_RELAY))("loads every table of the gateway %s", async (_, gateway) => {
    for (const input of await everyTableOf(gateway, { isInUserNamespace: true, errorLogGroup: 9700 })) {
      const load = [...IN_USER_NAMESPACE, "sh", "-c", "cat | nft -f -"];
      expect(spawnSync("unshare", load, { input: `${input}\n`, encoding: "utf8" })).toMatchObject({
        status: 0,
        stderr: "",
      });
    }
  });
});
