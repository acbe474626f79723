/** Follows the task pages on the cluster of the first page, as its readers do. Those pages were written for two routers. */
import { copyFile, must } from "./commands.ts";
import { type Actions, AFTER_EACH_COMMAND } from "./follow-page.ts";
import { type Page, testPages } from "./pages.ts";
import type { Sites } from "./sites.ts";

/** What the reader types in place of the page's words. The cloud has the operator and the laptops. */
const REPLACEMENTS: readonly (readonly [RegExp, string])[] = [
  [/^<!-- until internet # dnsmasq .*$/gm, ""],
  [/^(<!-- until )?site-a # /gm, "$1cloud # "],
  [/(devices (add|import) .*)--peer site-a/g, "$1--peer cloud"],
  [/(networks add 192\.168\.\d\.0\/24)/g, "$1 --masquerade"],
  [/(192\.168\.\d)\.1\b/g, "$1.5"],
  [/^(<!-- until )?client # /gm, "$1north-pc # "],
  [/^(<!-- until )?server # /gm, "$1south-pc # "],
  [/^(<!-- until )?printer # /gm, "$1west-pc # "],
  [/site-a/g, "north"],
  [/site-b/g, "south"],
  [/site-c/g, "west"],
  [/new-host/g, "east"],
];

const rewritten = (page: string): string => REPLACEMENTS.reduce((text, [from, to]) => text.replace(from, to), page);

/** Gives each router the routes that Arctic lists. */
export async function addListedRoutes(sites: Sites): Promise<void> {
  const { code, output } = await sites.run("cloud", "arctic networks list --json");
  const networks: { name: string; cidr: string; route_via?: string }[] = code === 0 ? JSON.parse(output).networks : [];
  for (const { name, route_via } of networks.filter(
    ({ name, route_via }) => route_via && /^(north|south|west)$/.test(name),
  )) {
    const { router_routes } = JSON.parse(await must(sites, "cloud", `arctic networks get ${name} --json`));
    for (const { cidr } of router_routes)
      await must(sites, `${name}-router`, `ip route replace ${cidr} via ${route_via}`);
  }
}

export const FIRST_PAGE_ACTIONS: Actions = {
  "move the file to the laptop": (sites) => copyFile(sites, "cloud", "laptop.conf", "laptop"),
};

export function testFromFirstPage(names: readonly string[]): void {
  const withoutLaptop = (page: string) =>
    `${page}\n<!-- until laptop # wg-quick down ./laptop.conf -->
<!-- until cloud # arctic access update mesh --from all --yes && arctic devices delete laptop --yes -->`;
  const pages = names.map((name): Page => [name, "exit codes", rewritten]);
  let isFirstPage = true;
  const afterCommand = async (sites: Sites, line = "") => {
    isFirstPage &&= !line.includes("arctic status");
    if (!isFirstPage && /arctic (access|networks|compose) /.test(line)) await addListedRoutes(sites);
  };
  const actions = { ...FIRST_PAGE_ACTIONS, [AFTER_EACH_COMMAND]: afterCommand };
  testPages([["first-network", "exit codes", withoutLaptop], ...pages], actions, "spare-machines");
}
