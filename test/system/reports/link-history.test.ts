import type { LinkSurvey, SurveyedLink } from "@arctic/controlplane";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { afterAll, beforeAll, expect, test } from "vitest";
import { makeSites, type Sites } from "../manual/support/sites.ts";

const PATIENT = { timeout: 90_000, interval: 2_000 };
const FILE_BYTES = 5_000_000;

describeUnlessMissing(await missingForWorld(), "the link history in a real cluster", () => {
  let sites: Sites;
  const must = async (machine: string, line: string): Promise<string> => {
    const { code, output } = await sites.run(machine, line);
    expect(code, `${line}\n${output}`).toBe(0);
    return output;
  };
  const arctic = (line: string) => must("site-a", `arctic ${line}`);
  /** Returns the path as measured by site-a and by site-b. */
  const paths = async (): Promise<readonly SurveyedLink[]> => {
    const peer: { link_history: LinkSurvey } = JSON.parse(
      await arctic("peers get site-b --since 1h --json --timeout 60"),
    );
    return peer.link_history.links;
  };

  beforeAll(async () => {
    sites = await makeSites();
    const [ticket] = /arctic1:[\w-]+/.exec(await arctic("init --name site-a")) ?? [];
    await must("site-b", `arctic join ${ticket} --name site-b`);
    await arctic("networks add 192.168.1.0/24 --peer site-a");
    await arctic("networks add 192.168.2.0/24 --peer site-b");
    await arctic("access allow --from site-a --to site-b");
    await must("server", `head -c ${FILE_BYTES} /dev/urandom >/run/file; busybox httpd -p 8000 -h /run`);
  }, 180_000);
  afterAll(() => sites?.destroy());

  test("both gateways record the bytes of a download in its direction", { timeout: 240_000 }, async () => {
    const isCounting = async () => (await paths()).map(({ bytes_sent }) => bytes_sent !== undefined);
    await expect.poll(isCounting, PATIENT).toEqual([true, true]);
    await must("client", "curl -sfo /dev/null --retry 20 --retry-all-errors http://192.168.2.10:8000/file");
    const shares = async () =>
      (await paths()).flatMap(({ bytes_sent = 0, bytes_received = 0 }) => [
        bytes_sent / FILE_BYTES,
        bytes_received / FILE_BYTES,
      ]);
    await expect.poll(shares, PATIENT).toEqual([0, 1, 1, 0].map((share) => expect.closeTo(share, 1)));
    const [near, far] = await paths();
    expect([near?.name, far?.name]).toEqual(["site-a → site-b", "site-b → site-a"]);
    expect(Math.min(near?.rtt_ms ?? 0, far?.rtt_ms ?? 0)).toBeGreaterThan(0);
  });
});
