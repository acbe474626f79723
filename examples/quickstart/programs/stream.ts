import { createCipheriv, createHash, type Hash } from "node:crypto";

const zeros = Buffer.alloc(256 * 1024);

/** Generates incompressible bytes that depend only on the seed: an AES-256-CTR key stream. */
export function* seededBytes(seed: string, bytes: number): Generator<Buffer> {
  const cipher = createCipheriv("aes-256-ctr", createHash("sha256").update(seed).digest(), Buffer.alloc(16));
  for (let left = bytes; left > 0; left -= zeros.length) {
    yield cipher.update(left >= zeros.length ? zeros : zeros.subarray(0, left));
  }
}

/** The SHA-256 of `seededBytes`, in hex. */
export function seededHash(seed: string, bytes: number): string {
  const hash = sha256();
  for (const piece of seededBytes(seed, bytes)) hash.update(piece);
  return hash.digest("hex");
}

export function sha256(): Hash {
  return createHash("sha256");
}

/** Prints an event as one line of JSON. */
export function report(event: object): void {
  process.stdout.write(`${JSON.stringify(event)}\n`);
}
