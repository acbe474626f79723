import { chmod } from "node:fs/promises";
import { join } from "node:path";
import * as z from "zod";
import type { Log } from "../../base/linux/log.ts";
import type { StateDir } from "../../base/linux/state-dir.ts";
import { LEASED_ADDRESSES_TIMING } from "../../base/timing/dhcp.ts";
import { serviceLinkName } from "../../plan/desired/names.ts";
import { type DhcpClient, EVENT_SCRIPT, startDhcpClient } from "./dhcp-client.ts";

/** A service's own interface that gets its address by DHCP. */
export interface LeasedLink {
  readonly serviceId: string;
  readonly link: string;
}

export interface LeasedAddressesOptions {
  /** Holds the leases and the event script. Its file system must allow execution. */
  readonly state: StateDir;
  readonly log: Log;
  /** Called when an address was added, changed or lost. */
  readonly onChange: () => void;
}

export const LEASES_FILE = "leases.json";
/** By service id. `ends_at` is in milliseconds since the epoch. */
const leasesSchema = z.record(z.string(), z.object({ cidr: z.string(), ends_at: z.number() }));

const SCRIPT_FILE = "dhcp-event";

/** Runs a DHCP client for each service interface that needs one, and stores the addresses that they got. */
export class LeasedAddresses {
  readonly #options: LeasedAddressesOptions;
  readonly #clientByService = new Map<string, DhcpClient>();
  readonly #cidrByService = new Map<string, string>();
  readonly #endByService = new Map<string, number>();
  /** Services whose running client has heard from a server. */
  readonly #renewed = new Set<string>();
  #expiry: NodeJS.Timeout | undefined;
  readonly #restartByService = new Map<string, NodeJS.Timeout>();

  constructor(options: LeasedAddressesOptions) {
    this.#options = options;
  }

  /** The leased addresses with their prefix lengths, by service id. */
  get cidrs(): ReadonlyMap<string, string> {
    return this.#cidrByService;
  }

  /**
   * Resumes the stored leases. Their clients request the same addresses again.
   * @param found addresses that are still on the interfaces, by service id.
   */
  async open(found: ReadonlyMap<string, string>): Promise<void> {
    const unknown = [...found].map(
      ([serviceId, cidr]) =>
        [serviceId, { cidr, ends_at: Date.now() + LEASED_ADDRESSES_TIMING.unknownLeaseMs }] as const,
    );
    const stored = (await this.#options.state.recall(LEASES_FILE, leasesSchema)) ?? {};
    for (const [serviceId, { cidr, ends_at }] of new Map([...unknown, ...Object.entries(stored)])) {
      if (ends_at <= Date.now()) continue;
      this.#cidrByService.set(serviceId, cidr);
      this.#endByService.set(serviceId, ends_at);
    }
    this.#expiry = setInterval(() => this.#expire(), LEASED_ADDRESSES_TIMING.checkEveryMs).unref();
    // If the disk is full, the previous script stays in place.
    await this.#options.state.save(SCRIPT_FILE, EVENT_SCRIPT);
    await chmod(this.#script, 0o700).catch(() => {});
  }

  /** Starts a client on each interface that does not have one yet. */
  start(links: readonly LeasedLink[]): void {
    for (const link of links) {
      const { serviceId } = link;
      if (!this.#clientByService.has(serviceId) && !this.#restartByService.has(serviceId)) this.#startClient(link);
    }
  }

  /** Releases the addresses of all other services. Call it before their interfaces are removed. */
  async releaseAllBut(serviceIds: ReadonlySet<string>): Promise<void> {
    const gone = [...this.#cidrByService.keys(), ...this.#clientByService.keys(), ...this.#restartByService.keys()];
    const releases = gone
      .filter((serviceId) => !serviceIds.has(serviceId))
      .map((serviceId) => this.#release(serviceId));
    await Promise.all(releases);
    await this.#store();
  }

  /** Ends all clients. The interfaces keep their addresses, and the next start reuses them. */
  stop(): void {
    clearInterval(this.#expiry);
    for (const timer of this.#restartByService.values()) clearTimeout(timer);
    for (const client of this.#clientByService.values()) client.kill();
    this.#clientByService.clear();
  }

  get #script(): string {
    return join(this.#options.state.path, SCRIPT_FILE);
  }

  #startClient(leased: LeasedLink): void {
    const { serviceId, link } = leased;
    this.#renewed.delete(serviceId);
    const client = startDhcpClient({
      link,
      script: this.#script,
      address: this.#cidrByService.get(serviceId)?.split("/")[0],
      onMessage: (text) => this.#options.log.debug({ link, text }, "dhcp_client"),
      onLease: (lease) => {
        // A running client reports the expiry of its own lease. The stored expiry time is needed after a restart.
        if (lease !== undefined)
          this.#endByService.set(
            serviceId,
            Date.now() + (lease.seconds * 1000 || LEASED_ADDRESSES_TIMING.unknownLeaseMs),
          );
        this.#renewed.add(serviceId);
        this.#setAddress(leased, lease?.cidr);
        void this.#store();
      },
      onEnd: (reason) => {
        this.#options.log.warn({ link, reason }, "dhcp_client_ended");
        this.#clientByService.delete(serviceId);
        const restart = (): void => {
          this.#restartByService.delete(serviceId);
          this.#startClient(leased);
        };
        this.#restartByService.set(serviceId, setTimeout(restart, LEASED_ADDRESSES_TIMING.restartAfterMs).unref());
      },
    });
    this.#clientByService.set(serviceId, client);
  }

  async #release(serviceId: string): Promise<void> {
    clearTimeout(this.#restartByService.get(serviceId));
    this.#restartByService.delete(serviceId);
    const client = this.#clientByService.get(serviceId);
    this.#clientByService.delete(serviceId);
    this.#cidrByService.delete(serviceId);
    this.#endByService.delete(serviceId);
    await client?.release();
  }

  #expire(): void {
    for (const [serviceId, endsAt] of this.#endByService)
      if (endsAt <= Date.now() && !this.#renewed.has(serviceId))
        this.#setAddress({ serviceId, link: serviceLinkName(serviceId) }, undefined);
  }

  #store(): Promise<void> {
    const leases = [...this.#cidrByService].map(([serviceId, cidr]) => [
      serviceId,
      { cidr, ends_at: this.#endByService.get(serviceId) },
    ]);
    return this.#options.state.save(
      LEASES_FILE,
      leases.length === 0 ? undefined : JSON.stringify(Object.fromEntries(leases)),
    );
  }

  #setAddress({ serviceId, link }: LeasedLink, cidr: string | undefined): void {
    const before = this.#cidrByService.get(serviceId);
    if (cidr === before) return;
    if (cidr === undefined) {
      this.#cidrByService.delete(serviceId);
      this.#options.log.warn({ link, address: before }, "dhcp_lost");
    } else {
      this.#cidrByService.set(serviceId, cidr);
      this.#options.log.info({ link, address: cidr }, "dhcp_leased");
    }
    this.#options.onChange();
  }
}
