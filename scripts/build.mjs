import { main } from "./support/progress.mjs";
import { setup } from "./support/setup.mjs";

/** `npm run build`: builds each package whose sources have changed. */
await main(() => setup());
