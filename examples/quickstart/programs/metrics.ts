/** `metrics.ts`: prints the metrics of this host's agent. Requests from loopback need no token. */
const reply = await fetch("http://127.0.0.1:8080/metrics", { signal: AbortSignal.timeout(20_000) });
process.stdout.write(await reply.text());
process.exitCode = reply.ok ? 0 : 1;

export {};
