import { environmentOf } from "./host/environment.ts";
import { EXIT, Failure, usageFailure } from "./host/failure.ts";
import { withUsualNames } from "./oclif/topics.ts";
import { say } from "./view/output.ts";

/** Runs one command line. Data goes to stdout, everything else to stderr, the exit code to `process.exitCode`. */
export async function arctic(argv: string[]): Promise<void> {
  try {
    if (argv[0] === "__complete") {
      const { complete } = await import("./completion/complete.ts");
      await complete(argv.slice(1));
    } else {
      const { run } = await import("./run.ts");
      await run(withUsualNames(argv));
    }
  } catch (error) {
    const failure = failureFromError(error);
    // Search the raw arguments, because oclif may have failed to parse them.
    const isJson = /(^| )(--json|-j|-o ?json|--output[ =]json)( |$)/i.test(argv.join(" "));
    say(isJson ? failureJson(failure) : failureText(failure));
    process.exitCode = failure.exitCode;
  }
}

/** Turns any error into a Failure. `failureFromClient` has already translated errors of the API client. */
function failureFromError(error: unknown): Failure {
  if (error instanceof Failure) return error;
  if (!(error instanceof Error)) return new Failure(EXIT.general, "INTERNAL", `internal error: ${String(error)}`);
  if (isParseError(error)) return usageFailure(parseErrorText(error.message), "Add --help to see the usage.");
  const stack = environmentOf().isDebugging ? error.stack : undefined;
  return new Failure(EXIT.general, "INTERNAL", `internal error: ${error.message}`, {
    next: stack ?? "This is a bug in arctic. ARCTIC_DEBUG=1 shows where it happened.",
  });
}

/** Returns true for the errors that oclif throws for unknown flags and invalid values. */
function isParseError(error: Error): boolean {
  return "oclif" in error;
}

/** Removes the help hint that oclif appends. Its errors have no field with the bare message. */
function parseErrorText(message: string): string {
  return lowerFirst(message.replace(/\nSee more help with --help$/, "").trim());
}

function lowerFirst(text: string): string {
  return text.charAt(0).toLowerCase() + text.slice(1);
}

/** Formats a failure as text for stderr. */
function failureText(failure: Failure): string {
  return failure.next === undefined ? `arctic: ${failure.text}` : `arctic: ${failure.text}\n  ${failure.next}`;
}

/** Formats a failure as JSON for stderr. */
function failureJson(failure: Failure): string {
  const { text, code, next, details } = failure;
  return JSON.stringify({ error: text, code, next, details });
}
