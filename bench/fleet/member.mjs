/** A process of the fleet, with Arctic or with hypercore. It is JavaScript, so that its start needs no type stripping. */
import { subscribe } from "node:diagnostics_channel";
import { createRequire } from "node:module";
import { connect, createServer } from "node:net";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

const settings = JSON.parse(process.env.MEMBER);
const anything = { "~standard": { version: 1, vendor: "bench", validate: (value) => ({ value }) } };
const valueAt = (at) => ({ host: "10.0.0.5", port: at });
const count = (length) => Array.from({ length }, (_, at) => at);
const sockets = [];
for (const side of ["client", "server"]) subscribe(`net.${side}.socket`, ({ socket }) => sockets.push(socket));
let received = 0;
let awaited;

function onWrite() {
  received += 1;
  if (received === awaited) process.send({ event: "received" });
}

async function openArctic() {
  const { defineKind, openNode } = await import(`${settings.checkout ?? "../.."}/packages/host/dist/index.js`);
  const kinds = { services: defineKind("service", anything) };
  const options = {
    kinds,
    shared: { flags: anything },
    secret: settings.secret,
    seeds: settings.seed ?? [],
    listen: { host: "127.0.0.1" },
  };
  const node = await openNode({ ...options, name: settings.name });
  const atStart = node.services.list().length;
  let round = 0;
  node.services.onChange(({ type, id }) => type === "put" && id !== "replica" && onWrite());
  node.onPeers((peers) => {
    if (peers.some(({ name, isAlive }) => name === settings.victim && !isAlive)) process.send({ event: "noticed" });
  });
  return {
    address: node.core.node.registry.get("peer", node.id, node.id).body.addresses[0],
    links: () => node.core.node.peers.list().filter(({ link }) => link !== undefined).length,
    write: async (writes) => {
      round += 1;
      for (const at of count(writes)) await node.services.put(`${round}-${at}`, valueAt(at));
    },
    batch: (writes) => {
      round += 1;
      return node.services.batch(
        count(writes).map((at) => ({ type: "put", id: `${round}-${at}`, value: valueAt(at) })),
      );
    },
    recordBytes: () => JSON.stringify(node.core.node.registry.live("app.service")[0]).length,
    change: (writes) =>
      node.services.batch(count(writes).map((at) => ({ type: "put", id: `${round}-${at}`, value: valueAt(-1) }))),
    churn: async (writes) => {
      round += 1;
      for (const at of count(writes)) {
        await node.flags.put(`${round}-${at}`, at);
        await node.flags.delete(`${round}-${at}`);
      }
      await node.synced(120_000);
    },
    heapMb: () => {
      setFlagsFromString("--expose-gc");
      runInNewContext("gc")();
      return process.memoryUsage().heapUsed / 1e6;
    },
    disconnect: () => node.setOnline(false),
    reconnect: () => node.setOnline(true),
    received: () => atStart + received,
    replace: async () => {
      const replica = await openNode(options);
      await replica.services.put("replica", valueAt(0));
      if (!(await replica.synced()) || !(await replica.leave())) throw new Error("a replica has not met the fleet");
    },
  };
}

/** The first process writes, and the others download its core over encrypted connections. */
async function openHypercore() {
  const Hypercore = createRequire(`${settings.rivals}/`)("hypercore");
  const core = new Hypercore(settings.folder, settings.key && Buffer.from(settings.key, "hex"), {
    valueEncoding: "json",
  });
  await core.ready();
  const replicate = (socket, isInitiator) =>
    socket
      .on("error", () => {})
      .pipe(core.replicate(isInitiator))
      .on("error", () => {})
      .pipe(socket);
  const server = createServer((socket) => replicate(socket, false)).listen(0, "127.0.0.1");
  await new Promise((resolve) => server.once("listening", resolve));
  if (settings.seed !== undefined) {
    replicate(connect(Number(settings.seed), "127.0.0.1"), true);
    core.download({ start: 0, end: -1 });
    core.on("download", onWrite);
  }
  return {
    address: `${server.address().port}`,
    key: core.key.toString("hex"),
    links: () => core.peers.length,
    write: async (writes) => {
      for (const at of count(writes)) await core.append(valueAt(at));
    },
  };
}

const member = await (settings.system === "arctic" ? openArctic() : openHypercore());
const cpuMs = () => Object.values(process.cpuUsage()).reduce((user, system) => user + system) / 1_000;
const methods = {
  ...member,
  cpuMs,
  bytesRead: () => sockets.reduce((sum, { bytesRead }) => sum + bytesRead, 0),
  expect: (writes) => {
    awaited = received + writes;
  },
};
process.on("message", async ([method, argument]) =>
  process.send({ event: "answer", value: await methods[method](argument) }),
);
process.on("disconnect", () => process.exit());
process.send({ event: "ready", value: { address: member.address, key: member.key, cpuMs: cpuMs() } });
