/** The locations that the laptop moves between while its tunnel is up. */
import { connectedLans, type Setup, type Site, siteOf } from "./layout.ts";

export interface Location {
  readonly text: string;
  /** The switch that the laptop is plugged into. */
  readonly bridge: string;
  /** The prefix of the local network. It has a router, and a machine with the number `HOST.main`. */
  readonly prefix: string;
  /** Present if the location is one of the company's LANs. */
  readonly site?: Site;
}

/** The laptop's host number in each local network. */
export const VISITOR = 60;

export const HOME: Location = { text: "at home", bridge: "lan-home", prefix: "192.168.77." };

/** A location behind the home router that has the same addresses as the LAN of the laptop's gateway. */
export function lookalikeOf(setup: Setup): Location {
  const prefix = firstLanOf(setup, siteOf(setup.deviceGateways?.laptop ?? "a"));
  return { ...HOME, text: `at a home with the addresses ${prefix}0/24`, prefix };
}

/**
 * If a gateway's own VPN takes all its traffic, visitors there cannot reach the internet, so that site is left out.
 */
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
