/** Spreads texts evenly over the numbers below `count`, with the string hash of Java. */
export function shardOf(text: string, count: number): number {
  let hash = 0;
  for (let at = 0; at < text.length; at += 1) hash = (Math.imul(hash, 31) + text.charCodeAt(at)) | 0;
  return (hash >>> 0) % count;
}
