import { parseFlags } from "./support/arguments.mjs";
import { main } from "./support/progress.mjs";
import { setup } from "./support/setup.mjs";

/**
 * `npm run build`: builds each package whose sources have changed. An install from git needs only the programs, so it
 * passes `--no-types`: the declarations take most of the time.
 */
await main(() => {
  const { values } = parseFlags({
    usage: "npm run build -- [FLAGS]",
    about: "Builds each package whose sources have changed.",
    options: { types: { type: "boolean", default: true, about: "leave out the type declarations" } },
    allowNegative: true,
  });
  return setup({ types: values.types });
});
