import { defineKind, openNode } from "@arctic/host";
import * as z from "zod";

const [name = "web", port = "7946"] = process.argv.slice(2);
const services = defineKind("service", z.object({ host: z.string(), port: z.number() }));
const node = await openNode({
  name,
  store: `${name}.db`,
  listen: Number(port),
  kinds: { services },
  invite: process.env.INVITE,
});

await node.services.put(name, { host: `${name}.example.com`, port: 443 });
node.services.subscribe((all) => console.log("services:", all.map(({ value }) => value.host).join(", ")));
node.onPeers((all) => console.log("alive:", all.flatMap((peer) => (peer.isAlive ? [peer.name] : [])).join(", ")));
// Each line on the terminal asks for an invite.
process.stdin.on("data", () => console.log(`INVITE=${node.invite({ as: "admin" })}`));
