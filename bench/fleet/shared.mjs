/** A process with shared values. It either holds a number of them and times the calls on them, or joins such a process. */
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import * as z from "zod";
import { median } from "../support/report.ts";

const { checkout = join(import.meta.dirname, "../.."), secret, seeds, length } = JSON.parse(process.argv[2]);
const { defineKind, openNode } = await import(join(checkout, "packages/host/dist/index.js"));
const schema = z.object({ host: z.string(), port: z.number() });
const options = { secret, seeds, kinds: { records: defineKind("record", schema) }, shared: { values: schema } };
const operations = Array.from({ length }, (_, port) => ({
  type: "put",
  id: `service-${port}`,
  value: { host: "10.0.0.5", port },
}));

async function medianMs(call, rounds = 31, prepare = () => undefined) {
  const times = [];
  for (let round = 0; round < rounds; round += 1) {
    await nextTurn();
    prepare();
    const startedAt = performance.now();
    await call(round);
    times.push(performance.now() - startedAt);
  }
  return median(times);
}

const render = (list) => list.reduce((sum, { id, value }) => sum + id.length + value.port, 0);

async function timeCalls({ records, values }) {
  await records.batch(operations);
  const listMs = await medianMs(values.list, 31, () => render(values.list()));
  const sharedMs = await medianMs(() => render(values.list()));
  const recordsMs = await medianMs(() => render(records.list()));
  values.subscribe((list) => list.length);
  const putMs = await medianMs((port) => values.put("service-7", { host: "10.0.0.6", port }), 301);
  return { listMs, sharedMs, recordsMs, putMs };
}

if (seeds === undefined) {
  const node = await openNode({ ...options, listen: { host: "127.0.0.1" } });
  await node.values.batch(operations);
  process.on("message", async () => process.send(await timeCalls(node)));
  process.send(node.core.node.registry.live("peer")[0].body.addresses);
} else {
  const before = process.cpuUsage();
  const node = await openNode(options);
  if (!(await node.synced(300_000)) || node.values.list().length !== length) throw new Error("values are missing");
  const { user, system } = process.cpuUsage(before);
  process.send((user + system) / 1_000);
}
