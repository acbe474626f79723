import { findWireguard } from "../tempest/find-wireguard.ts";
import { Dataplane, type DataplaneOptions } from "./dataplane.ts";

/** Starts a data plane: installs the stored plan's refusing rules, then starts Pegasus, then carries traffic. */
export async function startDataplane(options: DataplaneOptions): Promise<Dataplane> {
  const dataplane = new Dataplane(options, await findWireguard(options.runner));
  await dataplane.start();
  return dataplane;
}
