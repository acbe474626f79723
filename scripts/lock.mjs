import { parseFlags } from "./support/arguments.mjs";
import { main, note } from "./support/progress.mjs";
import { removeAddresses } from "./support/repository-checks.mjs";

/** `npm run lock`: removes registry addresses, which `npm install` writes, from package-lock.json. */
await main(async () => {
  parseFlags({ usage: "npm run lock", about: "Removes download addresses from package-lock.json." });
  note(removeAddresses() ? "removed the addresses from package-lock.json" : "package-lock.json contains no addresses");
  return 0;
});
