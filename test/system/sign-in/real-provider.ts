/** What Debian's identity providers have in common. Each runs on loopback, and keeps all its state in one folder. */
import { spawn } from "node:child_process";
import { generateKeyPairSync } from "node:crypto";
import { until } from "@arctic/testkit/agents/agents.ts";
import type { PageVisitor } from "@arctic/testkit/agents/page-visitor.ts";
import { onTestFinished } from "vitest";

export const ACCOUNTS = ["anna", "ben", "carla"];
export const PASSWORD = "correct-horse";
/** Long enough to be the key of HS512. */
export const SECRET = "0123456789abcdef".repeat(4);

export interface RealProvider {
  readonly issuer: string;
  /** Logs in at the provider, and returns the address to which it sends the visitor back. */
  authorize(visitor: PageVisitor, account: string): Promise<string>;
}

export const signingKeys = () =>
  generateKeyPairSync("rsa", {
    modulusLength: 2048,
    privateKeyEncoding: { type: "pkcs1", format: "pem" },
    publicKeyEncoding: { type: "spki", format: "pem" },
  });

/** Starts a server for the current test, and waits until it answers. */
export async function serve(url: string, program: string, args: string[], env = {}): Promise<void> {
  const child = spawn(program, args, { env: { ...process.env, ...env } });
  onTestFinished(() => void child.kill("SIGKILL"));
  let output = "";
  for (const stream of [child.stdout, child.stderr])
    stream.on("data", (text) => {
      output += text;
    });
  await until(`${program} answers`, () => {
    if (child.exitCode !== null) throw new Error(`${program} has ended: ${output}`);
    return fetch(url)
      .then(({ body }) => body?.cancel())
      .then(
        () => true,
        () => false,
      );
  });
}

export async function redirectOf(visitor: PageVisitor, address: string): Promise<string> {
  const reply = await visitor.fetch(address);
  const text = await reply.text();
  const location = reply.headers.get("location");
  if (location === null) throw new Error(`${address} answered ${reply.status}: ${text}`);
  return location;
}
