import { main } from "./support/progress.mjs";
import { setup } from "./support/setup.mjs";

/**
 * `npm run build`: builds each package whose sources have changed. An install from git needs only the programs, so it
 * passes `--no-types`: the declarations take most of the time.
 */
await main(() => setup({ types: !process.argv.includes("--no-types") }));
