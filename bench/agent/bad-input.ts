import { createAuthority } from "@arctic/testkit/agents/authority.ts";
import { BAD_FRAMES } from "@arctic/testkit/agents/bad-frames.ts";
import { openLink, openPlain, type RawSocket, type Target } from "@arctic/testkit/agents/raw-socket.ts";
import { limited, type Row } from "../support/report.ts";
import { rssOf, started, stopped } from "./built.ts";
import { filledAgent } from "./filled.ts";

interface BadInput {
  readonly open: (target: Target) => Promise<RawSocket>;
  readonly connections: number;
  readonly data: () => readonly (Buffer | string)[];
}

const POST = "POST /v1/bootstrap HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n";
const CHUNK = `10000\r\n${"x".repeat(65_536)}\r\n`;

const INPUTS: readonly BadInput[] = [
  { open: openPlain, connections: 330, data: () => ["GET /livez HTTP/1.1\r\nX-Slow: "] },
  { open: openPlain, connections: 1, data: () => [`${POST}Content-Length: 999999999\r\n\r\n`] },
  { open: openPlain, connections: 1, data: () => [`${POST}Transfer-Encoding: chunked\r\n\r\n`, CHUNK.repeat(64)] },
  ...BAD_FRAMES.map(([, data]) => ({ open: openLink, connections: 1, data })),
  { open: openLink, connections: 120, data: () => [] },
];

/** Measures the built agent's memory while it refuses oversized, malformed and unfinished input on loopback. */
export async function badInput(): Promise<Row[]> {
  const authority = createAuthority();
  const { agent } = await filledAgent(authority, 2, 1);
  const child = await started(agent.config.stateDir, authority.rootsPath);
  try {
    const growth: number[] = [];
    for (const input of INPUTS) {
      const before = rssOf(child.process);
      await Promise.all(Array.from({ length: input.connections }, () => sendUntilClosed(input, child.port)));
      growth.push(rssOf(child.process) - before);
    }
    return [
      limited("additional memory for one kind of bad input, worst", "MB", Math.max(...growth), 60),
      limited("memory after all kinds of bad input", "MB", rssOf(child.process), 220),
    ];
  } finally {
    await stopped(child.process);
    await agent.remove();
    authority.remove();
  }
}

async function sendUntilClosed({ open, data }: BadInput, port: number): Promise<void> {
  const connection = await open({ port });
  for (const bytes of data()) {
    if (!connection.isClosed()) connection.socket.write(bytes);
  }
  await connection.closed();
  connection.socket.destroy();
}
