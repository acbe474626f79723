import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Log } from "../linux/log.ts";
import { type DhcpClient, EVENT_SCRIPT, startDhcpClient } from "./dhcp-client.ts";

/** A service's own interface that gets its address by DHCP. */
export interface LeasedLink {
  readonly serviceId: string;
  readonly link: string;
}

export interface LeasedAddressesOptions {
  /** The folder for the event script. Its file system must allow programs. */
  readonly folder: string;
  readonly log: Log;
  /** Called when an address was added, changed or lost. */
  readonly onChange: () => void;
}

const RESTART_AFTER_MS = 1_000;

/** Runs a DHCP client for each service interface that needs one, and stores the addresses that they got. */
export class LeasedAddresses {
  readonly #options: LeasedAddressesOptions;
  readonly #clientByService = new Map<string, DhcpClient>();
  readonly #cidrByService = new Map<string, string>();
  readonly #restartByService = new Map<string, NodeJS.Timeout>();

  constructor(options: LeasedAddressesOptions) {
    this.#options = options;
  }

  /** The leased addresses with their prefix lengths, by service id. */
  get cidrs(): ReadonlyMap<string, string> {
    return this.#cidrByService;
  }

  /** @param found addresses that are still on the interfaces, by service id. Their clients ask for them again. */
  async open(found: ReadonlyMap<string, string>): Promise<void> {
    for (const [serviceId, cidr] of found) this.#cidrByService.set(serviceId, cidr);
    await writeFile(this.#script, EVENT_SCRIPT, { mode: 0o700 });
  }

  /** Starts a client on each link that has none. */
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
  }

  /** Ends all clients. The interfaces keep their addresses, and the next start reuses them. */
  stop(): void {
    for (const timer of this.#restartByService.values()) clearTimeout(timer);
    for (const client of this.#clientByService.values()) client.kill();
    this.#clientByService.clear();
  }

  get #script(): string {
    return join(this.#options.folder, "dhcp-event");
  }

  #startClient(leased: LeasedLink): void {
    const { serviceId, link } = leased;
    const client = startDhcpClient({
      link,
      script: this.#script,
      address: this.#cidrByService.get(serviceId)?.split("/")[0],
      onMessage: (text) => this.#options.log.debug({ link, text }, "dhcp_client"),
      onLease: (cidr) => this.#setAddress(leased, cidr),
      onEnd: (reason) => {
        this.#options.log.warn({ link, reason }, "dhcp_client_ended");
        this.#clientByService.delete(serviceId);
        const restart = (): void => {
          this.#restartByService.delete(serviceId);
          this.#startClient(leased);
        };
        this.#restartByService.set(serviceId, setTimeout(restart, RESTART_AFTER_MS).unref());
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
    await client?.release();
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
