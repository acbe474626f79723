/** The places to which the laptop is carried, with its tunnel on. */
import { connectedLans, type Setup, type Site, siteOf } from "./layout.ts";

export interface Location {
  readonly text: string;
  /** The switch that the laptop is plugged into. */
  readonly bridge: string;
  /** The prefix of the local network. It has a router, and a machine with the number `HOST.main`. */
  readonly prefix: string;
  /** Present in a LAN of the company. */
  readonly site?: Site;
}

/** The laptop's host number in each local network. */
export const VISITOR = 60;

export const HOME: Location = { text: "at home", bridge: "lan-home", prefix: "192.168.77." };

/** Behind the home's router, with the addresses of the LAN of the laptop's gateway. */
export function lookalikeOf(setup: Setup): Location {
  const prefix = firstLanOf(setup, siteOf(setup.deviceGateways?.laptop ?? "a"));
  return { ...HOME, text: `at a home with the addresses ${prefix}0/24`, prefix };
}

/** A gateway whose own VPN takes all its traffic leads no visitor to the internet, so its site is left out. */
export function locationsOf(setup: Setup): Location[] {
  const gateway = setup.deviceGateways?.laptop;
  if (gateway === undefined) return [HOME];
  const isOpen = (site: Site) =>
    !setup.hosts.some(
      ({ name, configuration }) => name !== gateway && siteOf(name) === site && configuration === "wg-quick",
    );
  const sites = (["a", "b", "c"] as const).filter(isOpen).map((site) => ({
    text: site === siteOf(gateway) ? `in its gateway's LAN ${site}` : `in the branch ${site}`,
    bridge: `lan-${site}`,
    prefix: firstLanOf(setup, site),
    site,
  }));
  return [HOME, lookalikeOf(setup), ...sites];
}

const firstLanOf = (setup: Setup, site: Site): string => connectedLans(setup, site)[0]?.real ?? "";
