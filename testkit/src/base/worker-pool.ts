import { fork, type Serializable } from "node:child_process";
import { availableParallelism } from "node:os";

/**
 * Runs jobs on all cores. Each process of `program` gets one job at a time as a message, and answers with one message.
 * Rejects if a process ends during a job.
 */
export async function runJobs<Answer>(
  program: URL,
  jobs: readonly Serializable[],
  onAnswer: (answer: Answer) => void,
): Promise<void> {
  const waiting = jobs.values();
  const work = () =>
    new Promise<void>((resolve, reject) => {
      const worker = fork(program);
      let job: Serializable | undefined;
      const sendNext = () => {
        job = waiting.next().value;
        if (job === undefined) worker.disconnect();
        else worker.send(job);
      };
      worker.on("message", (answer) => {
        onAnswer(answer as Answer);
        sendNext();
      });
      worker.on("exit", (code, signal) => {
        if (job === undefined) resolve();
        else reject(new Error(`a worker crashed (${signal ?? code}) in the job ${JSON.stringify(job)}`));
      });
      sendNext();
    });
  await Promise.all(Array.from({ length: Math.min(availableParallelism(), jobs.length) }, work));
}
