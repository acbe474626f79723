/** The scorecard's jobs. Each runs one of Debian's programs on the client, against its server at the other site. */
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

export const FILE_BYTES = { files: 1_000_000, download: 5_000_000 } as const;
export const PAGE = { objects: 30, objectBytes: 60_000, connections: 6 } as const;
/** The neighbour's rate in Mbit/s, and a call's loss in percent. */
export const SIDE_FIGURES = { neighbour: "neighbour", callLoss: "call, loss" } as const;
const CALL_SECONDS = 8;
const STREAM_SECONDS = 25;

const ADDRESS = addressOf(SERVER);
const CURL = "curl --silent --show-error --fail";

export const JOBS = {
  files: {
    pauseS: 2,
    isHttp: true,
    prepare: async (testbed) => {
      await writeFiles(testbed.sites, "files", 1, FILE_BYTES.files);
      return async (signal) => ({ files: await fetchFile(testbed, "files/1", signal) });
    },
  },
  download: {
    pauseS: 1,
    isHttp: true,
    prepare: async (testbed) => {
      await writeFiles(testbed.sites, "download", 1, FILE_BYTES.download);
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
      const script = (bytes: number) =>
        testbed.sites.file(`${bytes}.sql`, `select repeat('x', ${bytes});\n\\sleep 100 ms\n`);
      const scripts = `-f ${await script(300)}@19 -f ${await script(20_000)}@1`;
      const pgbench = `pgbench -h ${ADDRESS} -U app -n -c 10 -j 10 -T 6 --report-per-command ${scripts} postgres`;
      return async (signal) => {
        const output = await testbed.run(pgbench, signal);
        const meanOf = (bytes: number) =>
          numberIn(output, new RegExp(`([\\d.]+) +(?:\\d+ +)?select repeat.'x', ${bytes}`));
        return { sql: meanOf(300), "sql, 20 kB": meanOf(20_000) };
      };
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

function numberIn(output: string, pattern: RegExp): number {
  const found = pattern.exec(output)?.[1];
  if (found === undefined) throw new Error(`the output has no ${pattern}:\n${output}`);
  return Number(found);
}
