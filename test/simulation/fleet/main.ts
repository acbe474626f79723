/** `npm run simulate:fleet`: runs fleets in virtual time. */
import { parseFlags } from "@arctic/testkit/base/flags.ts";
import { SIMULATE_FLEET } from "@arctic/testkit/commands/searches.ts";
import { usePlainChannel } from "../team/world.ts";

const { values } = parseFlags(SIMULATE_FLEET);
usePlainChannel();
const { Succession } = await import("./succession.ts");
const { Deploys } = await import("./deploys.ts");
const { Churn } = await import("./churn.ts");
const { Promises } = await import("./promises.ts");
const { LongLines } = await import("./long-lines.ts");
const Simulation =
  (values.succession && Succession) ||
  (values.deploys && Deploys) ||
  (values.promises && Promises) ||
  (values["long-lines"] && LongLines) ||
  Churn;
// A history of promises is short, so that many seeds draw many fleets.
values.replacements ??= values.promises ? "12" : "1000";

const replacements = numberOf("replacements");
for (let seed = numberOf("from"); seed < numberOf("from") + numberOf("seeds"); seed += 1) {
  const simulation = new Simulation(seed, numberOf("replicas"));
  const failure = await simulation.run(replacements).catch((error: Error) => error.message);
  const events = [...simulation.counts].map(([event, count]) => `${event} ${count}`).sort();
  console.log(`seed ${seed}: ${failure ?? "as the model"}; ${events.join(", ")}`);
  if (failure !== undefined) process.exitCode = 1;
}

function numberOf(flag: "replicas" | "replacements" | "seeds" | "from"): number {
  const number = Number(values[flag]);
  if (Number.isInteger(number) && number > 0) return number;
  console.error(`--${flag} ${values[flag]} is not a positive whole number`);
  return process.exit(2);
}
