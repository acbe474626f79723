// Starts one of Arctic's programs. This file must run on any Node that supports ES modules, so it uses
// no newer syntax.

/**
 * Runs `program` (a URL) in this process if the Node version is at least `minimum`, which lists one
 * major.minor for each release line, joined by "or". Otherwise reruns the launcher with the Node that
 * npm installed beside the program.
 */
export async function launch(name, minimum, program) {
  if (!isNewEnough(minimum.split(" or ").map(rank))) return restart(name, minimum);
  if (process.env.ARCTIC_RESTARTED === "1") endWithParent();
  await import(program.href);
}

function isNewEnough(ranks) {
  const own = rank(process.versions.node);
  return own >= Math.max(...ranks) || ranks.some((one) => own >= one && own - (own % 1000) <= one);
}

function rank(version) {
  const [major, minor] = version.split(".").map(Number);
  return major * 1000 + minor;
}

/**
 * Old versions of Node cannot replace their process, so this process stays and forwards signals and the exit status.
 */
async function restart(name, minimum) {
  const complain = () => {
    process.stderr.write(
      `${name}: Node ${process.versions.node} is too old and the bundled one is missing: put Node ${minimum} or newer first on PATH, or install again with optional dependencies.\n`,
    );
    process.exit(1);
  };
  const node = process.env.ARCTIC_RESTARTED === "1" ? undefined : await bundledNode();
  if (node === undefined) return complain();
  const { spawn } = await import("node:child_process");
  const child = spawn(node, [...process.execArgv, ...process.argv.slice(1)], {
    stdio: ["inherit", "inherit", "inherit", "ipc"],
    env: { ...process.env, ARCTIC_RESTARTED: "1" },
  });
  for (const signal of ["SIGHUP", "SIGINT", "SIGTERM"]) process.on(signal, () => child.kill(signal));
  child.on("error", complain).on("exit", (code, signal) => {
    if (signal === null) process.exit(code);
    process.removeAllListeners(signal);
    process.kill(process.pid, signal);
  });
}

async function bundledNode() {
  const { createRequire } = await import("node:module");
  try {
    return createRequire(import.meta.url).resolve(`node-${process.platform}-${process.arch}/bin/node`);
  } catch {
    return undefined;
  }
}

/** The parent cannot forward SIGKILL, but the channel to the parent closes when the parent dies. */
function endWithParent() {
  delete process.env.ARCTIC_RESTARTED;
  const end = () => process.kill(process.pid, "SIGKILL");
  if (!process.connected) return end();
  process.on("disconnect", end);
  process.channel.unref();
}
