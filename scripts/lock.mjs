import { addressesTakenOut } from "./support/repository-checks.mjs";
import { main, note } from "./support/say.mjs";

/** `npm run lock`: removes registry addresses, which `npm install` writes, from package-lock.json. */
await main(async () => {
  note(
    addressesTakenOut() ? "removed the addresses from package-lock.json" : "package-lock.json contains no addresses",
  );
  return 0;
});
