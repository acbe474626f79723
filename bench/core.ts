import { oneMissing } from "./support/core-anti-entropy.ts";
import { bigRegistry } from "./support/core-registry.ts";
import { report } from "./support/report.ts";

/** What a large registry costs a peer: memory, time for each change, and bytes to find one missing record. */

report([...bigRegistry(), ...oneMissing()]);
