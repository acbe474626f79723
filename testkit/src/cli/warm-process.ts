import { pathToFileURL } from "node:url";

/**
 * Runs command lines sequentially in this process, which loads the CLI only once. The parent process sends a
 * {@link Line} and receives a {@link Ran}.
 */
interface Line {
  readonly args: string[];
  readonly environment: NodeJS.ProcessEnv;
}

const { arctic } = await import(pathToFileURL(process.argv[2] ?? "").href);
const output = { stdout: "", stderr: "" };
for (const name of ["stdout", "stderr"] as const) {
  process[name].write = (chunk: string | Uint8Array, ...rest: unknown[]) => {
    output[name] += typeof chunk === "string" ? chunk : Buffer.from(chunk).toString();
    const written = rest.findLast((one) => typeof one === "function");
    if (typeof written === "function") queueMicrotask(() => written());
    return true;
  };
}

process.on("message", async ({ args, environment }: Line) => {
  Object.assign(output, { stdout: "", stderr: "" });
  process.env = environment;
  process.exitCode = 0;
  await arctic(args);
  process.send?.({ code: process.exitCode, ...output });
  process.exitCode = 0;
});
process.send?.("ready");
