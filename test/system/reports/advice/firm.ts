/** A firm with a cloud instance, two laptops, and a site of each other layout. Its administrator follows what Arctic prints. */
import { siteOf } from "@arctic/testkit/layouts/layouts.ts";
import { expect } from "vitest";
import { copyFile, eventually, must } from "../../manual/support/commands.ts";
import { makeSites, type Sites } from "../../manual/support/sites.ts";
import { CLOUD, prepareSpareMachines } from "../../manual/support/spare-machines.ts";

export const OFFICES = (["router", "spare", "docker", "hypervisor", "campus"] as const).map((layout, at) =>
  siteOf(layout === "hypervisor" ? "pve" : layout === "router" ? "hq" : layout, at + 1, layout),
);
export type Office = (typeof OFFICES)[number];
export const [HQ, SPARE, DOCKER, PVE, CAMPUS] = OFFICES as [Office, Office, Office, Office, Office];
export const pcOf = ({ lan }: Office): string => `${lan}.10`;

export interface Firm {
  readonly sites: Sites;
  on(machine: string, line: string): Promise<string>;
  /** Runs commands as the operator, in the cloud. */
  arctic(...lines: string[]): Promise<string>;
  /** Waits until the machine gets a page from each address. */
  reaches(machine: string, ...addresses: string[]): Promise<void>;
  join(office: Office, options?: string): Promise<string>;
  /** Adds a device of the group `staff`, and connects the machine of that name. */
  connect(machine: "laptop" | "phone", gateway: string, options?: string): Promise<string>;
}

export async function startFirm(): Promise<Firm> {
  const sites = await makeSites([CLOUD, ...OFFICES]);
  await prepareSpareMachines(sites.world, OFFICES);
  const on = (machine: string, line: string) => must(sites, machine, line);
  const arctic = async (...lines: string[]) => {
    let output = "";
    for (const line of lines) output += await on("cloud", `arctic ${line}`);
    return output;
  };
  return {
    sites,
    on,
    arctic,
    reaches: (machine, ...addresses) =>
      eventually(sites, machine, addresses.map((address) => `curl -sfm 2 http://${address}/`).join(" && ")),
    async join({ gateway: { name } }, options = "") {
      const invited = await arctic(`peers invite --name ${name} ${options}`.trim());
      return invited + (await on(name, `arctic join ${ticketIn(invited)} --name ${name}`));
    },
    async connect(machine, gateway, options = "") {
      const said = await arctic(
        `devices add ${machine} --peer ${gateway} --group staff --out ${machine}.conf ${options}`.trim(),
      );
      await copyFile(sites, "cloud", `${machine}.conf`, machine);
      await on(machine, `wg-quick up ./${machine}.conf`);
      return said;
    },
  };
}

export const ticketIn = (output: string): string => /arctic[\w-]*\d:[\w-]+/.exec(output)?.[0] ?? "";

/** The commands under one heading of a report. */
export interface Step {
  readonly heading: string;
  readonly commands: readonly string[];
}

/** Reads the remedies of each finding in the output of `status`, `doctor` or `trace`, as a person would. */
export function stepsIn(output: string): Step[][] {
  const findings = output.split(/^(?=failing |warning |note | {2}[✓✗?] )/m);
  return findings
    .map((text) =>
      Array.from(text.matchAll(/^( {9,})(\S.*):\n((?:\1 {4}.+\n)+)/gm), ([, , heading = "", lines = ""]) => ({
        heading,
        commands: lines.trim().split(/\n */),
      })),
    )
    .filter((steps) => steps.length > 0);
}

/** Returns the machines that a heading names. */
function machinesOf(heading: string): string[] {
  const [, place = "cloud"] = /^On ([^,]+),/.exec(heading) ?? [];
  const office = OFFICES.find(({ lan }) => place.includes(`${lan}.`));
  if (office === undefined) return [place];
  return place.startsWith("the router") ? [office.router] : [`${office.gateway.name}-pc`];
}

/** Runs one remedy of each finding as printed: the first one, unless another has the chosen heading. Confirms if asked. */
export async function follow({ sites, on }: Firm, output: string, choice?: RegExp): Promise<void> {
  const findings = stepsIn(output);
  expect(findings, output).not.toEqual([]);
  for (const steps of findings) {
    const { heading, commands } = steps.find((step) => choice?.test(step.heading)) ?? (steps[0] as Step);
    for (const machine of machinesOf(heading))
      for (const command of commands) {
        const path = await sites.world.file("remedy.sh", command);
        await on(
          machine,
          command.startsWith("arctic ") ? `echo y | script -qec 'sh ${path}' /dev/null` : `sh -e ${path}`,
        );
      }
  }
}
