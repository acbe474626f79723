import { runSeededSearch } from "@arctic/testkit/base/seeded-search.ts";
import { compareImport } from "./compare.ts";
import { serverOf } from "./servers.ts";

/** `npm run compare -- imports [--seed N] [--count N]` compares imported WireGuard servers with their originals. */
await runSeededSearch(serverOf, compareImport);
