import { localMomentReader } from "@arctic/client/portable";
import { flagReadBy } from "../oclif/read-flags.ts";

/** A flag for the start of a period, such as `24h` or `yesterday`. Its value is RFC 3339 in UTC. */
export const sinceFlag = flagReadBy(localMomentReader("since"));

/** A flag for the end of a period. A date without a time includes that whole day, so the value may be in the future. */
export const untilFlag = flagReadBy(localMomentReader("until"));

/** A flag for a point in the past, such as `2h` or `yesterday 18:00`. It refuses a day without a time. */
export const instantFlag = flagReadBy(localMomentReader("instant"));
