import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { expect, test } from "vitest";

/** A minimal Debian lacks the `netbase` package, so nft cannot look up protocol or port names there. */
const WITHOUT_NAMES = `
  for file in /etc/protocols /etc/services; do [ ! -e $file ] || mount --bind /dev/null $file; done
  cat | nft --check -f -`;

const check = (input: string) =>
  spawnSync("unshare", ["--net", "--mount", "sh", "-ec", WITHOUT_NAMES], { input, encoding: "utf8" });

describeUnlessMissing(await missingForWorld(), "a host without /etc/protocols and /etc/services", () => {
  test.each(["entry", "exit"])("loads the rulesets of an %s", (name) => {
    const text = readFileSync(new URL(`../../unit/golden/${name}.nft`, import.meta.url), "utf8");
    for (const ruleset of text.split("# inside\n")) expect(check(ruleset)).toMatchObject({ status: 0, stderr: "" });
  });

  test("refuses a ruleset that needs them", () => {
    expect(check("table inet t { chain c { meta l4proto ipv6-icmp accept; }; }\n").status).toBe(1);
  });
});
