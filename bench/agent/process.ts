import { createAuthority } from "@arctic/testkit/agents/authority.ts";
import { limited, median, type Row } from "../support/report.ts";
import { clientOf, rssOf, started, stopped } from "./built.ts";
import { filledAgent } from "./filled.ts";
import { readsASecond } from "./readers.ts";

const STARTS = 5;
const CONNECTIONS = 16;
const READ_MS = 7000;

/** Measures the built agent in its own process: start time, and memory after a burst of requests. */
export async function asProcess(heldForMs: number): Promise<Row[]> {
  const authority = createAuthority();
  const large = await filledAgent(authority, 20, 10_000);
  const usual = await filledAgent(authority, 100, 1000);
  try {
    const starts: number[] = [];
    for (let start = 0; start < STARTS; start += 1) {
      const startedAt = performance.now();
      const child = await started(large.agent.config.stateDir, authority.rootsPath);
      starts.push(performance.now() - startedAt);
      await stopped(child.process);
    }
    const child = await started(usual.agent.config.stateDir, authority.rootsPath);
    const client = clientOf(child, usual.made);
    try {
      const { access_token } = await client.getToken();
      const reading = {
        port: child.port,
        path: `/v1/peers/${usual.made.peer_id}`,
        headers: { authorization: `Bearer ${access_token}` },
      };
      await readsASecond(reading, CONNECTIONS, READ_MS);
      await new Promise((resolve) => setTimeout(resolve, heldForMs));
      return [
        limited("start with 10,000 records", "ms", median(starts), 1000),
        limited("memory with 100 members and 1,000 services, after many reads", "MB", rssOf(child.process), 100),
      ];
    } finally {
      client.close();
      await stopped(child.process);
    }
  } finally {
    await large.agent.remove();
    await usual.agent.remove();
    authority.remove();
  }
}
