import { monitorEventLoopDelay } from "node:perf_hooks";
import { testConfig } from "@arctic/testkit/agents/agents.ts";
import { createAgent } from "../../packages/agent/src/agent.ts";

/** Runs an agent in its own process and reports its load to the benchmark. Argument: the roots file. */
const [rootsPath] = process.argv.slice(2);
const agent = createAgent(testConfig(rootsPath, { logLevel: "error" }), {
  onNotice: (notice) => {
    if (notice.type === "applied") merged += notice.records.length;
  },
});
let merged = 0;
let cpuBefore = process.cpuUsage();
await agent.start();
const { port, tlsFingerprint } = agent.status();
const delay = monitorEventLoopDelay({ resolution: 1 });
// The timer fires in each turn of the event loop, so the CPU time between two calls covers one or two turns.
let turnBefore = process.threadCpuUsage();
let worstTurnMs = 0;
setInterval(() => {
  const { user, system } = process.threadCpuUsage(turnBefore);
  worstTurnMs = Math.max(worstTurnMs, (user + system) / 1000);
  turnBefore = process.threadCpuUsage();
}, 1);
process.send?.({ port, tlsFingerprint });
process.on("message", async (asked: "begin" | "tell" | "end") => {
  if (asked === "begin") {
    merged = 0;
    cpuBefore = process.cpuUsage();
    delay.enable();
    delay.reset();
    worstTurnMs = 0;
  }
  if (asked === "tell") {
    const { user, system } = process.cpuUsage(cpuBefore);
    process.send?.({ merged, worstStallMs: delay.max / 1e6, worstTurnMs, cpuMs: (user + system) / 1000 });
  }
  if (asked === "end") {
    await agent.stop();
    process.exit(0);
  }
});
