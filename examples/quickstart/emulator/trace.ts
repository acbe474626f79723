/**
 * Packet-delivery traces in the format of Mahimahi (Netravali et al., USENIX ATC 2015). Each line of a file is a time
 * in milliseconds at which the path can deliver one full-size packet. The trace repeats after its last time.
 */

/** The times of the delivery opportunities, in ascending order. The last one is positive. */
export type Trace = readonly number[];

/** An opportunity carries an IP packet of 1,500 bytes with its Ethernet header, or several smaller packets. */
export const OPPORTUNITY_BYTES = 1_514;

const MAX_QUOTED_CHARACTERS = 40;

/**
 * Parses a trace. Ignores empty lines.
 * @param fileName the file's name, for errors.
 * @throws Error if the text is not a trace.
 */
export function parseTrace(text: string, fileName: string): Trace {
  const times: number[] = [];
  for (const [index, untrimmed] of text.split("\n").entries()) {
    const line = untrimmed.trim();
    if (line === "") continue;
    const place = `${fileName}, line ${index + 1}`;
    if (!/^\d{1,12}$/.test(line)) {
      const quoted = JSON.stringify(line.slice(0, MAX_QUOTED_CHARACTERS));
      throw new Error(
        `${place}: ${quoted} is not a time. Each line of a trace must be a whole number of milliseconds.`,
      );
    }
    const previous = times.at(-1) ?? 0;
    if (Number(line) < previous) throw new Error(`${place}: ${line} follows ${previous}. Sort the times of the trace.`);
    times.push(Number(line));
  }
  if (times.length === 0) throw new Error(`${fileName} is empty. A trace needs at least one time in milliseconds.`);
  if (times.at(-1) === 0) throw new Error(`${fileName} ends at 0 ms. A trace must last at least 1 ms.`);
  return times;
}

/** Returns the longest time without a delivery opportunity. */
export function longestGapMs(trace: Trace): number {
  return trace.reduce((longest, time, index) => Math.max(longest, time - (trace[index - 1] ?? 0)), 0);
}
