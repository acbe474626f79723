/** Serves the page, and is the team's first member. Usage: node main.ts [PORT] */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { openTeam } from "@arctic/team";
import { build } from "esbuild";
import { collections } from "./collections.ts";

const PAGE = '<!doctype html><meta charset="utf-8"><title>Tasks</title><script type="module" src="/page.js"></script>';
const { outputFiles } = await build({
  entryPoints: [join(import.meta.dirname, "page.tsx")],
  bundle: true,
  format: "esm",
  jsx: "automatic",
  write: false,
  logLevel: "error",
});

const server = createServer(({ url }, response) => {
  const isScript = url === "/page.js";
  response.setHeader("Content-Type", isScript ? "text/javascript" : "text/html");
  response.end(isScript ? outputFiles[0]?.text : PAGE);
}).listen(Number(process.argv[2] ?? 8080), "127.0.0.1");
await once(server, "listening");
const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;

const team = await openTeam({ store: "tasks.db", name: "server", collections, listen: { server, address } });
team.tasks.subscribe(() => console.log("tasks:", JSON.stringify(team.tasks.list().map(({ value }) => value.title))));

const printLink = () => console.log(`Open http://${address}/#${team.invite()}`);
printLink();
// Each line on the terminal asks for another link.
process.stdin.on("data", printLink);
