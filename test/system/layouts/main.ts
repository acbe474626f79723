import { runSeededSearch } from "@arctic/testkit/base/seeded-search.ts";
import { drawCompany } from "./companies.ts";
import { compareCompany } from "./compare.ts";

/** `npm run compare -- layouts [--seed N] [--count N]` checks that all machines of two drawn sites are served alike. */
await runSeededSearch(drawCompany, compareCompany);
