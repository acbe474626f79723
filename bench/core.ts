import { oneMissing } from "./support/core-anti-entropy.ts";
import { bigRegistry } from "./support/core-registry.ts";
import { report } from "./support/report.ts";

/**
 * Measures what a large registry costs a peer: memory, time per change, and the bytes needed to find a missing record.
 */

report([...bigRegistry(), ...oneMissing()]);
