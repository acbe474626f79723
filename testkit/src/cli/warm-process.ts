/** Runs command lines one after the other, and loads the CLI only once. `WarmCli` sends each line, and gets its output. */
import { pathToFileURL } from "node:url";

export interface Line {
  readonly args: readonly string[];
  readonly environment: NodeJS.ProcessEnv;
}

const { arctic } = await import(pathToFileURL(process.argv[2] ?? "").href);
const texts = { stdout: "", stderr: "", output: "" };
for (const name of ["stdout", "stderr"] as const) {
  process[name].write = (chunk: string | Uint8Array, ...rest: unknown[]) => {
    const text = typeof chunk === "string" ? chunk : Buffer.from(chunk).toString();
    texts[name] += text;
    texts.output += text;
    const written = rest.findLast((one) => typeof one === "function");
    if (typeof written === "function") queueMicrotask(() => written());
    return true;
  };
}

// Node keeps the messages that arrive before there is a listener.
process.on("message", async ({ args, environment }: Line) => {
  Object.assign(texts, { stdout: "", stderr: "", output: "" });
  process.env = environment;
  process.exitCode = 0;
  await arctic(args);
  process.send?.({ code: process.exitCode, ...texts });
  process.exitCode = 0;
});
