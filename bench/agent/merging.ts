import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { createClient } from "@arctic/client";
import { clientOf } from "@arctic/testkit/agents/agents.ts";
import { createAuthority } from "@arctic/testkit/agents/authority.ts";
import { limited, type Row } from "../support/report.ts";
import { filledAgent } from "./filled.ts";
import { programOptions } from "./program.ts";

const RECORDS = 10_000;

interface Told {
  readonly merged: number;
  readonly worstStallMs: number;
  /** The most CPU time that one turn of the agent's event loop took. */
  readonly worstTurnMs: number;
  /** CPU time of all threads since the start. */
  readonly cpuMs: number;
}

/** A new peer in its own process merges 10,000 records from the peer that adds it. */
export async function merging(): Promise<Row[]> {
  const authority = createAuthority();
  const { agent, made } = await filledAgent(authority, 20, RECORDS);
  const member = fork(fileURLToPath(new URL("member.ts", import.meta.url)), [authority.rootsPath], {
    execArgv: [...process.execArgv, ...programOptions()],
  });
  await agent.restart();
  const adder = clientOf(agent, made);
  try {
    const [{ port, tlsFingerprint }] = (await once(member, "message")) as [{ port: number; tlsFingerprint: string }];
    const stranger = createClient({
      endpoints: [`https://127.0.0.1:${port}`],
      trust: { type: "fingerprints", sha256: [tlsFingerprint] },
      timeoutMs: 30_000,
    });
    const license = (await adder.getLicense()).license;
    await stranger.bootstrap({ license, name: "newcomer", accept_anybody: true });
    stranger.close();
    // After starting, a peer waits for known members before it writes. The first write shows that this wait is over.
    await adder.updatePeer(made.peer_id, { description: "holds much" });
    member.send("begin");
    const startedAt = performance.now();
    await adder.addPeer({ address: `127.0.0.1:${port}` });
    let told = await ask(member);
    while (told.merged < RECORDS && performance.now() - startedAt < 60_000) {
      await new Promise((resolve) => setTimeout(resolve, 200));
      told = await ask(member);
    }
    const tookMs = told.merged < RECORDS ? Number.POSITIVE_INFINITY : performance.now() - startedAt;
    return [
      limited("a new peer receives 10,000 records", "s", tookMs / 1000, 5),
      limited("the same: CPU time of all its threads", "ms", told.cpuMs, 5000),
      limited("the same: longest pause of its event loop", "ms", told.worstStallMs, 50),
      limited("the same: most CPU time in one turn of its event loop", "ms", told.worstTurnMs, 50),
    ];
  } finally {
    adder.close();
    member.send("end");
    await once(member, "exit");
    await agent.remove();
    authority.remove();
  }
}

async function ask(member: ChildProcess): Promise<Told> {
  member.send("tell");
  const [told] = (await once(member, "message")) as [Told];
  return told;
}
