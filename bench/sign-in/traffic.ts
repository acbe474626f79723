/** Measures the time from the provider's redirect to the first reply from a server at another site, over wg-quick. */
import { fileURLToPath } from "node:url";
import { withCleanup } from "@arctic/testkit/base/cleanup.ts";
import { makeHosts } from "@arctic/testkit/hosts/world.ts";
import { PUBLIC_CLIENT_ID } from "@arctic/testkit/sign-in/identity-provider.ts";
import { formCluster } from "../../test/system/networks/cluster.ts";
import { callsTo, placesOf, wireUp } from "../../test/system/networks/sites.ts";
import { connect, FAR_SERVER, SETUP } from "../devices/testbed.ts";
import { limited, median, type Row } from "../support/report.ts";

const PAGE_URL = "http://127.0.0.1:8443";
const PERSON = fileURLToPath(new URL("../../testkit/src/sign-in/person.ts", import.meta.url));
const PING = `ping -qc 1 -W 0.05 ${FAR_SERVER} >/dev/null`;
const LIMIT_MS = 2_000;

export async function trafficRows(rounds: number): Promise<Row[]> {
  const sites = await makeHosts(placesOf(SETUP));
  const rows: Row[] = [];
  await withCleanup(sites.destroy, async () => {
    await wireUp(sites, SETUP);
    const person = callsTo(sites.start("a", process.execPath, "--conditions=arctic-source", PERSON, PAGE_URL));
    const { arctic } = await formCluster(sites, SETUP, { a: ["ARCTIC_SIGN_IN_BEHIND_PROXY=on"] });
    await arctic("networks add 10.71.3.0/24 --peer b");
    const client = `--issuer ${await person("issuer")} --client-id ${PUBLIC_CLIENT_ID} --public-client`;
    await arctic(`sign-in setup ${client} --peer a --page-url ${PAGE_URL} --group staff --lasts 20s`);
    await arctic("access allow --from staff --to all");

    const firstAt = await person<number>("signIn");
    await connect(sites, "laptop", await person("enrol"), FAR_SERVER);
    rows.push(
      limited("first sign-in, a new device and wg-quick, until traffic passes", "ms", Date.now() - firstAt, LIMIT_MS),
    );

    const delays: number[] = [];
    for (let round = 0; round < rounds; round += 1) {
      await person("disable");
      const script = `while ${PING}; do sleep 0.05; done; echo locked out; until ${PING}; do :; done; date +"passes at %s%3N"`;
      const watcher = sites.start("laptop", "bash", "-c", script);
      await watcher.waitFor(/locked out/);
      const signedInAt = await person<number>("signIn");
      delays.push(Number(await watcher.waitFor(/(?<=passes at )\d+\n/)) - signedInAt);
    }
    rows.push(limited("sign-in after the end of a lease, until traffic passes", "ms", median(delays), LIMIT_MS));
  });
  return rows;
}
