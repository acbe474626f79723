import { main } from "./support/say.mjs";
import { setup } from "./support/setup.mjs";

/** `npm run build`: builds each package whose sources have changed. */
await main(() => setup());
