/** The scorecard's jobs. Each runs one of Debian's programs on the client, against its server at the other site. */
import type { Line } from "@arctic/testkit/hosts/emulated-line.ts";
import { startDatabase, startSshServer } from "@arctic/testkit/sites/servers.ts";
import { addressOf } from "@arctic/testkit/sites/sites.ts";
import { median } from "../support/report.ts";
import { SERVER, startFileServer, startGitServer, writeFiles } from "./servers.ts";
import type { Testbed } from "./testbed.ts";

/** The results of one run, by their names. Each is a time in ms, except the figures in {@link SIDE_FIGURES}. */
export type Figures = Readonly<Record<string, number>>;

/** Runs a job once. Rejects if the job fails, or if `signal` ends it. */
export type Run = (signal: AbortSignal) => Promise<Figures>;

interface Job {
  /** The seconds before each run. */
  readonly pauseS: number;
  /** A job that measures for a fixed time runs only once. */
  readonly isLong?: boolean;
  /** Whether the job needs nothing but HTTP. */
  readonly isHttp?: boolean;
  /** Starts the job's server. */
  prepare(testbed: Testbed): Promise<Run>;
}

/** A download has 5 MB, or on a slower path the data of four seconds. */
export function fileBytesOf(job: "files" | "download", { downMbit }: Line): number {
  return job === "files" ? 1_000_000 : Math.min(5_000_000, Math.round(500_000 * downMbit));
}

export const PAGE = { objects: 30, objectBytes: 60_000, connections: 6 } as const;
/** The neighbour's rate in Mbit/s, and a call's loss in percent. */
export const SIDE_FIGURES = { neighbour: "neighbour", callLoss: "call, loss" } as const;
const CALL_SECONDS = 8;
const STREAM_SECONDS = 20;
/** Longer than the period of BBR's pause. */
const SQL_SECONDS = 11;

const ADDRESS = addressOf(SERVER);
const CURL = "curl --no-progress-meter --fail";

export const JOBS = {
  files: {
    pauseS: 2,
    isHttp: true,
    prepare: async (testbed) => {
      await writeFiles(testbed.sites, "files", 1, fileBytesOf("files", testbed.path.line));
      return async (signal) => ({ files: await fetchFile(testbed, "files/1", signal) });
    },
  },
  download: {
    pauseS: 1,
    isHttp: true,
    prepare: async (testbed) => {
      await writeFiles(testbed.sites, "download", 1, fileBytesOf("download", testbed.path.line));
      return async (signal) => ({ download: await fetchFile(testbed, "download/1", signal) });
    },
  },
  page: {
    pauseS: 0.2,
    isHttp: true,
    prepare: async (testbed) => {
      await writeFiles(testbed.sites, "page", PAGE.objects, PAGE.objectBytes);
      const flags = `--parallel --parallel-immediate --parallel-max ${PAGE.connections} --output /dev/null`;
      return timed(testbed, "page", `${CURL} ${flags} '${testbed.webServer}/page/[1-${PAGE.objects}]'`);
    },
  },
  call: { pauseS: 1, isLong: true, prepare: async (testbed) => (signal) => callDuringDownload(testbed, signal) },
  scp: {
    pauseS: 0.5,
    prepare: async (testbed) => {
      const folder = await writeFiles(testbed.sites, "scp", 1, 1_000_000);
      const login = await startSshServer(testbed.sites, SERVER);
      // The default key exchange takes more CPU time than a short path's round trips.
      const flags = [...login, "-q", "-oKexAlgorithms=curve25519-sha256"].join(" ");
      return timed(testbed, "scp", `scp ${flags} ${folder}/1 root@${ADDRESS}:${folder}/copy`);
    },
  },
  smb: {
    pauseS: 0.5,
    prepare: async (testbed) => {
      const folder = await writeFiles(testbed.sites, "smb", 4, 300_000);
      const configuration = await startFileServer(testbed.sites, folder);
      const commands = [1, 2, 3, 4].map((name) => `get ${name} /dev/null`).join(";");
      return timed(testbed, "smb", `smbclient //${ADDRESS}/share -s ${configuration} -N -c '${commands}'`);
    },
  },
  git: {
    pauseS: 0.5,
    prepare: async (testbed) => {
      const folder = await writeFiles(testbed.sites, "git", 60, 30_000);
      await startGitServer(testbed.sites, folder);
      const clone = `git clone --quiet --bare git://${ADDRESS}${folder} "$(mktemp -dp ${testbed.sites.folder})"`;
      return timed(testbed, "git", clone);
    },
  },
  sql: {
    pauseS: 0.5,
    isLong: true,
    prepare: async (testbed) => {
      await startDatabase(testbed.sites, SERVER);
      const script = (bytes: number) => testbed.sites.file(`${bytes}.sql`, `select repeat('x', ${bytes});\n`);
      const scripts = `-f ${await script(300)}@19 -f ${await script(20_000)}@1`;
      return (signal) => queryDatabase(testbed, scripts, signal);
    },
  },
  stream: {
    pauseS: 1,
    isLong: true,
    isHttp: true,
    prepare: async (testbed) => async (signal) => {
      const before = await testbed.neighbourBytes();
      const stream = await msPerMegabyte(testbed, STREAM_SECONDS, signal);
      const neighbourMbit = (((await testbed.neighbourBytes()) - before) * 8) / STREAM_SECONDS / 1e6;
      return neighbourMbit > 0 ? { stream, [SIDE_FIGURES.neighbour]: neighbourMbit } : { stream };
    },
  },
} as const satisfies Record<string, Job>;

export type JobName = keyof typeof JOBS;

export const jobOf = (name: JobName): Job => JOBS[name];

async function fetchFile(testbed: Testbed, name: string, signal: AbortSignal): Promise<number> {
  const command = `${CURL} --output /dev/null --write-out '%{time_total}' ${testbed.webServer}/${name}`;
  return 1000 * Number(await testbed.run(command, signal));
}

/** The client's shell takes the time, so that entering the namespace does not count. */
function timed(testbed: Testbed, name: string, command: string): Run {
  return async (signal) => {
    const output = await testbed.run(`TIMEFORMAT='took %R'; time ${command}`, signal);
    return { [name]: 1000 * numberIn(output, /^took ([\d.]+)$/m) };
  };
}

/** Downloads for a fixed time. Exit code 28 is curl's time limit. */
async function msPerMegabyte(testbed: Testbed, seconds: number, signal: AbortSignal): Promise<number> {
  const flags = `--silent --fail --max-time ${seconds} --output /dev/null --write-out '%{size_download}'`;
  const bytes = Number(await testbed.run(`curl ${flags} ${testbed.webServer}/endless || [ $? = 28 ]`, signal));
  return (seconds * 1000) / (bytes / 1e6);
}

/** `ping` sends the packets of a G.711 call: 200 bytes, 50 times a second. */
async function callDuringDownload(testbed: Testbed, signal: AbortSignal): Promise<Figures> {
  const packets = 50 * (CALL_SECONDS - 1);
  const [download, pings] = await Promise.all([
    msPerMegabyte(testbed, CALL_SECONDS, signal),
    testbed.run(`sleep 0.5; ping -n -i 0.02 -s 172 -c ${packets} -W 2 ${ADDRESS}`, signal),
  ]);
  const answers = [...pings.matchAll(/time=([\d.]+) ms$/gm)].map(([, ms]) => Number(ms));
  return {
    call: median(answers),
    "call's download": download,
    [SIDE_FIGURES.callLoss]: 100 * (1 - answers.length / packets),
  };
}

/** Twelve clients send 50 queries a second. Each line of pgbench's log has a query's time, script and lag, in µs. */
async function queryDatabase(testbed: Testbed, scripts: string, signal: AbortSignal): Promise<Figures> {
  const load = `-c 12 -j 4 --rate 50 -T ${SQL_SECONDS}`;
  const pgbench = `pgbench -h ${ADDRESS} -U app -n ${load} --log ${scripts} postgres >/dev/null`;
  const log = await testbed.run(`cd "$(mktemp -dp ${testbed.sites.folder})" && ${pgbench} && cat pgbench_log*`, signal);
  const queries = [...log.matchAll(/^\d+ \d+ (\d+) (\d) \d+ \d+ (\d+)$/gm)];
  const timesOf = (wanted: string) =>
    queries.flatMap(([, time, script, lag]) => (script === wanted ? (Number(time) - Number(lag)) / 1000 : []));
  const small = timesOf("0").sort((a, b) => a - b);
  return {
    sql: median(small),
    "sql, p99": small[Math.floor(0.99 * small.length)] ?? Number.NaN,
    "sql, 20 kB": median(timesOf("1")),
  };
}

function numberIn(output: string, pattern: RegExp): number {
  const found = pattern.exec(output)?.[1];
  if (found === undefined) throw new Error(`the output has no ${pattern}:\n${output}`);
  return Number(found);
}
