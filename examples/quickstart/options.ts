import { parseArgs } from "node:util";

export type Options = {
  /** Exit after the checks. */
  once: boolean;
  /** Print the result as JSON to stdout, and progress to stderr. */
  json: boolean;
  /** Skip the distant sites and the two uplinks, which take over a minute, and download less. */
  quick: boolean;
  /** Run without traffic, as on a host without namespaces. */
  controlPlane: boolean;
  runDirectory: string;
};

const usage = `npm start -- [--once] [--quick] [--json] [--control-plane] [--run-dir DIR]

  --once           run the checks, remove everything, exit 0 only if every check passed
  --quick          skip the distant sites and the two uplinks, which take over a minute, and download less
  --json           print the result as JSON to stdout, and progress to stderr
  --control-plane  three agents on loopback, without traffic, as on a host without namespaces
  --run-dir DIR    directory for state and logs while it runs (must not contain anything else)
`;

/** Reads the command line. Exits after `--help`, and with code 2 if an option is invalid. */
export function readOptions(): Options {
  try {
    const options = parseOptions(process.argv.slice(2));
    if (options !== "help") return options;
    process.stdout.write(usage);
    return process.exit(0);
  } catch (error) {
    process.stderr.write(`${(error as Error).message}\n\n${usage}`);
    return process.exit(2);
  }
}

function parseOptions(args: readonly string[]): Options | "help" {
  const { values } = parseArgs({
    args: [...args],
    options: {
      once: { type: "boolean", default: false },
      quick: { type: "boolean", default: false },
      json: { type: "boolean", default: false },
      "control-plane": { type: "boolean", default: false },
      "run-dir": { type: "string" },
      help: { type: "boolean", default: false },
    },
  });
  if (values.help) return "help";
  const { once, quick, json } = values;
  return {
    once,
    quick,
    json,
    controlPlane: values["control-plane"],
    runDirectory: values["run-dir"] ?? defaultRunDirectory(),
  };
}

function defaultRunDirectory(): string {
  if (process.getuid?.() === 0) return "/run/arctic-quickstart";
  const own = process.env.XDG_RUNTIME_DIR;
  return own ? `${own}/arctic-quickstart` : `/tmp/arctic-quickstart-${process.getuid?.() ?? "user"}`;
}
