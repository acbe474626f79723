import { expect } from "vitest";
import type { Sites } from "./sites.ts";

const PATIENT = { timeout: 120_000, interval: 500 };

export async function must(sites: Sites, machine: string, line: string): Promise<string> {
  const { code, output } = await sites.run(machine, line);
  expect(code, `${machine} # ${line}\n${output}`).toBe(0);
  return output;
}

export const eventually = (sites: Sites, machine: string, line: string) =>
  expect.poll(() => sites.run(machine, line), PATIENT).toMatchObject({ code: 0 });
