import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createSecret } from "@arctic/host";
import { expect, it, onTestFinished } from "vitest";
import { playRegistry, playRollingDeploy } from "./scenario.ts";

it("three registries list each other's services, and notice a node that dies and returns", async () => {
  const cwd = mkdtempSync(join(tmpdir(), "arctic-registry-"));
  onTestFinished(() => rmSync(cwd, { recursive: true, force: true }));
  const command = [process.execPath, "--conditions=arctic-source", join(import.meta.dirname, "main.ts")];
  await expect(playRegistry({ command, cwd, env: process.env })).resolves.toBeUndefined();
}, 300_000);

it("replicas with one secret replace each other, and forget a replica that was killed", async () => {
  const command = [process.execPath, "--conditions=arctic-source", join(import.meta.dirname, "replica.ts")];
  const launch = { command, cwd: import.meta.dirname, env: process.env };
  await expect(playRollingDeploy(launch, createSecret())).resolves.toBeUndefined();
}, 300_000);
