/** Fills a store if it is new. Otherwise opens it, and prints the heap and the event loop's longest stall. */
import { existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { defineKind, openNode } from "../../packages/host/dist/index.js";

const [store, length] = process.argv.slice(2);
const anything = { "~standard": { version: 1, vendor: "bench", validate: (value) => ({ value }) } };
const isNew = !existsSync(store);
let stallMs = 0;
let tickedAt = performance.now();
const ticks = setInterval(() => {
  stallMs = Math.max(stallMs, performance.now() - tickedAt);
  tickedAt = performance.now();
}, 1);
const node = await openNode({ store, kinds: { services: defineKind("service", anything) } });
await sleep(20);
clearInterval(ticks);
const operationAt = (_, port) => ({ type: "put", id: `service-${port}`, value: { host: "10.0.0.5", port } });
if (isNew) await node.services.batch(Array.from({ length }, operationAt));
if (node.services.list().length !== Number(length)) throw new Error("the store has lost records");
globalThis.gc();
console.log(JSON.stringify({ heapMb: process.memoryUsage().heapUsed / 1e6, stallMs }));
await node.close();
