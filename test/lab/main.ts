import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseFlags } from "@arctic/testkit/base/flags.ts";
import { LAB } from "@arctic/testkit/commands/tools.ts";
import { Checks } from "./checks.ts";
import { container } from "./container.ts";
import { emulator, emulatorOf } from "./emulator.ts";
import { type Backend, Host } from "./host.ts";
import { LAB_FOLDER } from "./image.ts";
import { ensureNetwork, removeNetwork } from "./network.ts";
import { testPackage, withVersion } from "./package-test.ts";
import { builtPackages } from "./packages.ts";
import { testSystem } from "./systems/system-test.ts";
import { systemNamed } from "./systems/systems.ts";

/** Runs Debian hosts with systemd on this machine, to test Arctic as users install it. Needs root, on Debian. */

const [verb, ...args] = process.argv.slice(2);
const named = (names: readonly string[]): Host[] => names.map((name) => new Host(container, name));
const everyOne = (names: readonly string[], work: (host: Host) => Promise<unknown>) =>
  Promise.all(named(names).map(work));

process.exitCode = await main().catch((error: unknown) => {
  process.stderr.write(`${error instanceof Error ? error.message : String(error)}\n`);
  return 1;
});

async function main(): Promise<number> {
  if (process.getuid?.() !== 0) throw new Error("the lab starts whole systems: run it as root");
  switch (verb) {
    case "test":
      return test(container);
    case "verify":
      return test(emulator);
    case "system":
      return testSystems();
    case "up":
      await ensureNetwork();
      await everyOne(args, (host) => host.up());
      return 0;
    case "run": {
      const [name = "", ...line] = args;
      const { code, output } = await new Host(container, name).try(line.join(" "));
      process.stdout.write(`${output}\n`);
      return code;
    }
    case "put": {
      const [name = "", ...files] = args;
      for (const file of files) await new Host(container, name).put(file);
      return 0;
    }
    case "reboot":
      await everyOne(args, (host) => host.reboot());
      return 0;
    case "down":
      await (args.length > 0 ? everyOne(args, (host) => host.stop()) : stopAll());
      return 0;
    case "purge":
      await stopAll();
      await removeNetwork();
      rmSync(LAB_FOLDER, { recursive: true, force: true });
      return 0;
    default:
      throw new Error(`there is no command ${verb}`);
  }
}

async function stopAll(): Promise<void> {
  await Promise.all([container, emulator].flatMap((backend) => backend.hosts().map((host) => backend.stop(host))));
}

/**
 * Runs the package test on two hosts of this kind. Returns exit code 0 if every check
 * passed. Removes the hosts unless --keep is given.
 */
async function test(backend: Backend): Promise<number> {
  const { values } = parseFlags(LAB, args);
  const work = mkdtempSync(join(tmpdir(), "arctic-lab-"));
  const checks = new Checks();
  const hosts = [new Host(backend, "a"), new Host(backend, "b")] as const;
  try {
    await stopAll();
    await ensureNetwork();
    const built = builtPackages();
    const previous = values.from ?? (await withVersion(built.current, "0.0.1", work));
    await testPackage(checks, ...hosts, { ...built, previous });
  } catch (error) {
    process.stdout.write(`${error instanceof Error ? error.message : String(error)}\n`);
  } finally {
    rmSync(work, { recursive: true });
    if (values.keep !== true) await Promise.all(hosts.map((host) => host.stop()));
  }
  process.stdout.write(`${checks.summary}\n`);
  return checks.hasFailed ? 1 : 0;
}

/** Tests each named system, paired with a container. Returns exit code 0 if every check passed. */
async function testSystems(): Promise<number> {
  const { values, positionals } = parseFlags(LAB, args);
  const systems = (positionals.length === 0 ? [""] : positionals).map(systemNamed);
  const checks = new Checks();
  await ensureNetwork();
  for (const [at, system] of systems.entries()) {
    await stopAll();
    process.stdout.write(`${positionals[at]}:\n`);
    const own = new Host(emulatorOf(system.machine), "a");
    const other = new Host({ ...container, slowness: own.slowness }, "b");
    const packages = { own: builtPackages(system.machine.architecture).current, other: builtPackages().current };
    await testSystem(checks, system, own, other, packages).catch(async (error: Error) => {
      const { output } = await own.try("journalctl -n 30 -u 'arctic*'; journalctl -k -n 10", { timeoutMs: 60_000 });
      process.stdout.write(`${error.message}\n${output}\n`);
    });
  }
  if (values.keep !== true) await stopAll();
  process.stdout.write(`${checks.summary}\n`);
  return checks.hasFailed ? 1 : 0;
}
