/** The strings in the field `features` of a node's peer record. */
import { READS_PAGES } from "../collections/packed-deletions.ts";

/**
 * Every node announces these. `fleets` asks for the presence lists of large clusters. A node of the last release holds back
 * its writes unless each member announces the other two.
 */
export const FEATURES: readonly string[] = ["fleets", "expiring-deletions", READS_PAGES];
/** Only a node with a store announces this. */
export const HAS_STORE = "store";
