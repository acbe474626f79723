/** `npm run compare -- pages`: compares dashboard pages that stay open with fresh loads. */
import { runSeededSearch } from "@arctic/testkit/base/seeded-search.ts";
import { drawHistory, findStalePages } from "../../browser/stale-pages.ts";

await runSeededSearch(drawHistory, findStalePages);
