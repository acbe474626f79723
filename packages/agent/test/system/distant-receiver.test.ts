import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { emulateLine } from "@arctic/testkit/hosts/emulated-line.ts";
import { makeHosts, missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { expect, it, onTestFinished } from "vitest";

const LINE = { roundTripMs: 400, lossPercent: 0, downMbit: 10, upMbit: 10, queueMs: 100 };
const SERVER = `require("node:http").createServer((_, reply) => reply.end()).listen(80, () => console.log("listening"))`;
const CLIENT = `import { get } from "node:http";
  import { sendRequest } from "${new URL("../../src/base/transport/outgoing-http.ts", import.meta.url)}";
  const url = new URL("http://chat.test/");
  const byDefault = await new Promise((end) => get(url, (reply) => end(reply.statusCode)).on("error", () => end("failed")));
  const reply = await sendRequest(url, { method: "GET", headers: {} });
  console.log("default:", byDefault, "agent:", reply.destroy().statusCode, "done");`;

describeUnlessMissing(await missingForWorld(), "a distant receiver", () => {
  it("answers although its name also has an address that this site cannot reach", async () => {
    const world = await makeHosts(["site", "line", "far"]);
    onTestFinished(() => world.destroy());
    const site = { namespace: world.name("site"), link: "wan0", cidr: "10.72.0.1/24" };
    const far = { namespace: world.name("far"), link: "wan0", cidr: "10.72.0.2/24" };
    await emulateLine(world, "line", { site, far }, LINE);
    await world.start("far", process.execPath, "--eval", SERVER).waitFor(/listening/);
    const hosts = await world.file("hosts", "10.72.0.2 chat.test\n10.73.0.2 chat.test\n");
    const withHosts = ["sh", "-ec", `mount --bind ${hosts} /etc/hosts; exec env -i RESOLV_MULTI=on "$@"`, "sh"];
    const node = [process.execPath, "--conditions=arctic-source", "--input-type=module", "--eval", CLIENT];
    const client = world.start("site", ...withHosts, ...node);
    await client.waitFor(/done/, 60_000);
    expect(client.output()).toContain("default: failed agent: 200");
  });
});
