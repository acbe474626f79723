import { describe, expect, it } from "vitest";
import { firstToConnect } from "../../../src/base/transport/happy-eyeballs.ts";

const RUNNING = new AbortController().signal;
const NEVER = { after: () => () => undefined };
const SOON = {
  after: (_: number, callback: () => void) => {
    const timer = setImmediate(callback);
    return () => clearImmediate(timer);
  },
};
const refused = (name: string) => () => Promise.reject(new Error(name));

describe("the addresses of a host name", () => {
  it("do not wait for a silent address, whose attempt is then aborted", async () => {
    let silent: AbortSignal | undefined;
    const hang = (signal: AbortSignal) => {
      silent = signal;
      return new Promise<string>(() => undefined);
    };
    expect(await firstToConnect([hang, async () => "second"], SOON, RUNNING)).toBe("second");
    expect(silent?.aborted).toBe(true);
  });

  it("are tried without a delay after a failure", async () => {
    expect(await firstToConnect([refused("first"), async () => "second"], NEVER, RUNNING)).toBe("second");
  });

  it("fail with the last error if none answers", async () => {
    await expect(firstToConnect([refused("first"), refused("second")], NEVER, RUNNING)).rejects.toThrow("second");
  });
});
