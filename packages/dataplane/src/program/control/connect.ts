import { type Watching, withWatch } from "../../compat/exports/watch.ts";
import { connectDataplane as connect, type DataplaneClient } from "./control-client.ts";

/** Connects to a running data plane. Rejects if none answers at the path. */
export async function connectDataplane(path: string): Promise<DataplaneClient & Watching> {
  return withWatch(await connect(path));
}
