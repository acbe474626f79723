/** Creates network namespaces whose settings do not depend on the machine's. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { SET_LINUX_DEFAULTS } from "../../../examples/quickstart/host/linux-defaults.ts";

export { LINUX_DEFAULTS, SET_LINUX_DEFAULTS } from "../../../examples/quickstart/host/linux-defaults.ts";

const run = promisify(execFile);

/** Like `ip netns add`, but the namespace has Linux's default settings. */
export async function addNamespace(name: string): Promise<void> {
  await run("ip", ["netns", "add", name]);
  await run("ip", ["netns", "exec", name, ...SET_LINUX_DEFAULTS]);
}
