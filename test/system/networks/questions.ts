/**
 * A program that sends a cluster the queries of `arctic access check` and `arctic trace`, many at a
 * time. It runs on the wire.
 */
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { createClient, type TraceRequest } from "@arctic/client";
import { traceBothEnds } from "@arctic/controlplane";
import type { KnownCluster } from "../../../packages/cli/src/config/config.ts";

export interface Question {
  readonly command: "access check" | "trace";
  /** The peer that answers. For a trace, it is the client's gateway. */
  readonly peer: string;
  readonly request: TraceRequest & { readonly source: string };
}

export interface Answer {
  /** `unknown`: a trace could not test some hop. */
  readonly verdict: "passes" | "fails" | "unfiltered" | "unknown" | "error";
  readonly text: string;
}

const [configPath = "", endpoint = ""] = process.argv.slice(2);
const [cluster] = Object.values<KnownCluster>(JSON.parse(readFileSync(configPath, "utf8")).clusters);
if (cluster === undefined) throw new Error(`${configPath} has no cluster`);
const client = createClient({
  endpoints: [endpoint],
  trust: { type: "fingerprints", sha256: cluster.peers.map(({ tls_fingerprint }) => tls_fingerprint) },
  auth: { type: "credentials", clientId: cluster.client_id, clientSecret: cluster.client_secret },
});
const peers = await client.allPeers();

for await (const line of createInterface({ input: process.stdin })) {
  const [, questions]: [string, Question[]] = JSON.parse(line);
  const answers = questions.map((one) =>
    answer(one).catch((error: Error) => ({ verdict: "error", text: error.message })),
  );
  console.log(JSON.stringify(await Promise.all(answers)));
}
client.close();

async function answer({ command, peer, request }: Question): Promise<Answer> {
  const id = peers.find(({ name }) => name === peer)?.id;
  if (id === undefined) throw new Error(`there is no peer ${peer}`);
  if (command === "access check") {
    const { source, destination, protocol } = request;
    const port = request.port === undefined ? protocol : `${protocol}/${request.port}`;
    const { is_allowed, is_unfiltered, reason } = await client.viaPeer(id).checkAccess({ source, destination, port });
    return { verdict: is_unfiltered ? "unfiltered" : is_allowed ? "passes" : "fails", text: reason };
  }
  const { hops } = await traceBothEnds(
    {
      trace: (at, traced) => client.viaPeer(at).trace(traced),
      exitOf: async (service) => {
        const { target_peer_id } = await client.getService(service);
        return peers.find((one) => one.id === target_peer_id) ?? { id: target_peer_id, name: target_peer_id };
      },
    },
    id,
    request,
  );
  const notable = hops.find(({ status }) => status === "failing") ?? hops.find(({ status }) => status === "unknown");
  if (notable === undefined) return { verdict: "passes", text: "every hop works" };
  return { verdict: notable.status === "failing" ? "fails" : "unknown", text: `${notable.name}: ${notable.text}` };
}
