import type { Backend } from "../../../packages/host/src/store/backend.ts";

/** Opens the backend under test. Every call opens the same backend. */
export type OpenBackend = () => Promise<Backend>;

/**
 * The contract tests for a backend, by name. They use no test library, so that they also run in a browser. Each test
 * rejects if it fails.
 */
export const backendContract: Readonly<Record<string, (open: OpenBackend) => Promise<void>>> = {
  async "is empty at first"(open) {
    const backend = await open();
    equal([...(await backend.read())], []);
    await backend.close();
  },

  async "returns the latest entries after it was opened again"(open) {
    const first = await open();
    await first.write(entries({ one: "1", two: "2", three: "3" }));
    await first.write(entries({ two: undefined, three: "three" }));
    await first.close();
    const second = await open();
    equal([...(await second.read())].sort(), [
      ["one", "1"],
      ["three", "three"],
    ]);
    await second.close();
  },

  async "keeps long texts and any characters"(open) {
    const backend = await open();
    const all = { "record app.item|peer_1|a:20b": "ü €𝄞 \u0000 '\"", "": "empty key", long: "x".repeat(600_000) };
    await backend.write(entries(all));
    equal([...(await backend.read())].sort(), Object.entries(all).sort());
    await backend.close();
  },
};

/** An additional rule for persistent backends. */
export async function refusesSecondOpening(open: OpenBackend): Promise<void> {
  const backend = await open();
  const refusal = await open().then(
    () => "it was opened twice",
    (error: { readonly code?: unknown }) => error.code,
  );
  equal(refusal, "store_in_use");
  await backend.close();
  await (await open()).close();
}

function entries(texts: Readonly<Record<string, string | undefined>>): ReadonlyMap<string, string | undefined> {
  return new Map(Object.entries(texts));
}

function equal(actual: unknown, expected: unknown): void {
  const [a, b] = [actual, expected].map((value) => JSON.stringify(value));
  if (a !== b) throw new Error(`${a?.slice(0, 500)} is not ${b?.slice(0, 500)}`);
}
