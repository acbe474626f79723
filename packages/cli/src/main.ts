import { arctic } from "./arctic.ts";

// A command may print to stderr before it makes its change. A reader that has gone, as in `2>&1 | head -1`, must not stop it.
process.stderr.on("error", () => {});

await arctic(process.argv.slice(2));
