import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

/** The built agent. */
export const MAIN = fileURLToPath(new URL("../../packages/agent/dist/main.js", import.meta.url));

const UNIT = fileURLToPath(new URL("../../packaging/systemd/arctic-agent.service", import.meta.url));

/** The environment that the unit file sets. */
export function programEnvironment(): Record<string, string> {
  const [, settings = ""] = /^Environment=(.*)$/m.exec(readFileSync(UNIT, "utf8")) ?? [];
  return Object.fromEntries(settings.split(" ").map((setting) => setting.split("=") as [string, string]));
}

/** Node's options from the program's shebang line. */
export function programOptions(): string[] {
  const [, options = ""] = /^#!.* node (.*)/.exec(readFileSync(MAIN, "utf8")) ?? [];
  return options.split(" ");
}
