import { isDeepStrictEqual } from "node:util";
import * as z from "zod";
import { formatAddress } from "../addresses/cidr.ts";
import type { OwnNetwork } from "../contract/route-table.ts";
import { listFrom } from "../contract/tool-json.ts";
import type { Runner } from "../linux/runner.ts";
import type { HostInfo } from "../planning/host-info.ts";
import { addressesOn } from "../planning/host-links.ts";
import { SharedAddresses } from "../twins/shared-addresses.ts";
import { PROBE_EVERY_MS, TwinProbes } from "../twins/twin-probes.ts";

const neighbourSchema = z.object({ dst: z.string(), dev: z.string(), state: z.array(z.string()).catch([]) });

/** Runs the rounds of {@link TwinProbes}, as long as one of the host's networks has other gateways. */
export class TwinWatch extends TwinProbes {
  readonly shared = new SharedAddresses();
  #timer: NodeJS.Timeout | undefined;

  /** @param onChange gets called when the host gives way or returns. */
  follow(all: readonly OwnNetwork[], host: HostInfo, runner: Runner, onChange: () => void): void {
    const own = host.links.flatMap(addressesOn);
    const isOther = (text: string): boolean => !own.some((one) => formatAddress(one) === text);
    const networks = all.flatMap((one) =>
      one.twins === undefined ? [] : { ...one, twins: one.twins.filter(isOther) },
    );
    this.shared.note(own, performance.now());
    this.#next = async () => {
      const { stdout } = await runner.run(["ip", "-j", "neighbour", "show", "nud", "all"]);
      const rows = listFrom(neighbourSchema, stdout).map((one) => ({
        address: one.dst,
        link: one.dev,
        state: one.state.join(),
      }));
      const before = this.yielded;
      const lines = this.round(networks, host, rows);
      if (!isDeepStrictEqual(before, this.yielded)) onChange();
      if (lines.length > 0) await runner.run(["ip", "-force", "-batch", "-"], `${lines.join("\n")}\n`);
      if (networks.length === 0) this.stop();
    };
    if (networks.length > 0) this.#timer ??= setInterval(() => this.#next().catch(() => {}), PROBE_EVERY_MS);
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  #next = async (): Promise<void> => {};
}
