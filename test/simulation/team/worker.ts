import { type Fault, type Outcome, runHistory } from "./history.ts";
import { type Library, loadLibrary } from "./world.ts";

export interface Job {
  readonly seed: number;
  readonly faults: readonly Fault[];
  readonly checkout: string;
}

export type Answer = Outcome & { readonly seed: number };

let library: Library | undefined;
process.on("message", async ({ seed, faults, checkout }: Job) => {
  library ??= await loadLibrary(checkout);
  process.send?.({ seed, ...(await runHistory(library, seed, faults)) } satisfies Answer);
});
