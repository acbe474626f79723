import { defineKind, openNode } from "@arctic/host";
import * as z from "zod";

const [name = "web-1", port = "7946"] = process.argv.slice(2);
const { FLEET_SECRET: secret, SEEDS: seeds, FORGET_AFTER_MS = "60000" } = process.env;
if (!secret) throw new Error("set FLEET_SECRET to the result of createSecret(), the same for every replica");

const services = defineKind("service", z.object({ host: z.string(), port: z.number() }));
const node = await openNode({
  name,
  listen: Number(port),
  kinds: { services },
  secret,
  seeds,
  ephemeral: { afterMs: Number(FORGET_AFTER_MS) },
});
process.once("SIGTERM", () => node.leave());

await node.services.put(name, { host: `${name}.example.com`, port: 443 });
node.services.subscribe((all) => console.log("services:", all.map(({ value }) => value.host).join(", ")));
node.onPeers((all) => {
  const names = all.map((peer) => (peer.isAlive ? peer.name : `${peer.name} (down)`));
  console.log("replicas:", names.sort().join(", "));
});
