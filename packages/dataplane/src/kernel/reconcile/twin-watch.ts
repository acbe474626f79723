import { isDeepStrictEqual } from "node:util";
import { type Fault, fault, faultText } from "@arctic/core/faults";
import { messageOf } from "@arctic/core/internal/base";
import * as z from "zod";
import { formatAddress } from "../../base/addresses/cidr.ts";
import type { Log } from "../../base/linux/log.ts";
import { probeNeighbour } from "../../base/linux/netlink/neighbour-probes.ts";
import { type Runner, runOrThrow } from "../../base/linux/runner.ts";
import { listFrom } from "../../base/linux/tool-json.ts";
import { PROBE_EVERY_MS } from "../../base/timing/twins.ts";
import type { OwnNetwork } from "../../plan/contract/route-table.ts";
import type { HostInfo } from "../../plan/desired/host-info.ts";
import { addressesOn } from "../../plan/desired/host-links.ts";
import { SharedAddresses } from "../twins/shared-addresses.ts";
import { TwinProbes } from "../twins/twin-probes.ts";

const neighbourSchema = z.object({ dst: z.string(), dev: z.string(), state: z.array(z.string()).catch([]) });

export interface TwinWatchOptions {
  readonly runner: Runner;
  readonly log: Log;
  /** Called when the host yields a network to another gateway, or takes it back. */
  readonly onChange: () => void;
}

/** Runs the rounds of {@link TwinProbes}, as long as one of the host's networks has other gateways. */
export class TwinWatch extends TwinProbes {
  readonly shared = new SharedAddresses();
  /** Why the last round failed. */
  fault: Fault<"lan_not_probed"> | undefined;
  readonly #options: TwinWatchOptions;
  #networks: readonly OwnNetwork[] = [];
  #host: Pick<HostInfo, "links" | "routes"> = { links: [], routes: [] };
  #timer: NodeJS.Timeout | undefined;

  constructor(options: TwinWatchOptions) {
    super();
    this.#options = options;
  }

  follow(all: readonly OwnNetwork[], host: HostInfo): void {
    const own = host.links.flatMap(addressesOn);
    const isOther = (text: string): boolean => !own.some((one) => formatAddress(one) === text);
    this.#networks = all.flatMap((one) =>
      one.twins === undefined ? [] : { ...one, twins: one.twins.filter(isOther) },
    );
    this.#host = host;
    this.shared.note(own, performance.now());
    if (this.#networks.length > 0) this.#timer ??= setInterval(() => void this.#tick(), PROBE_EVERY_MS);
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  async #tick(): Promise<void> {
    const [failure] = await this.#runRound().catch((error: unknown) => [messageOf(error)]);
    if (this.#networks.length === 0) this.stop();
    const found = failure === undefined ? undefined : fault("lan_not_probed", { error: failure });
    if (found !== undefined && this.fault === undefined)
      this.#options.log.warn({ reason: faultText(found) }, "lan_not_probed");
    this.fault = this.#timer === undefined ? undefined : found;
  }

  /** Returns the errors of the probes that the kernel has refused. Throws if the neighbour table cannot be read. */
  async #runRound(): Promise<string[]> {
    const listing = await runOrThrow(this.#options.runner, ["ip", "-j", "neighbour", "show", "nud", "all"]);
    const rows = listFrom(neighbourSchema, listing).map(({ dst, dev, state }) => ({
      address: dst,
      link: dev,
      state: state.join(),
    }));
    const before = this.yielded;
    const probes = this.round(this.#networks, this.#host, rows);
    if (!isDeepStrictEqual(before, this.yielded)) this.#options.onChange();
    return probes.flatMap((probe) => {
      try {
        probeNeighbour(probe);
        return [];
      } catch (error) {
        return [messageOf(error)];
      }
    });
  }
}
