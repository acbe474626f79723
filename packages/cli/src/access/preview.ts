/** Warns about the access and the rules that a network change would break, before the change is made. */
import { previewOf } from "@arctic/agent/client/portable";
import { say } from "../view/output.ts";
import { oneLine } from "../view/table.ts";

const SHOWN = 10;

/** @param after `undefined` if the network is deleted */
export function warnOfEffects(
  now: Parameters<typeof previewOf>[0],
  name: string,
  after: Parameters<typeof previewOf>[1]["network"],
): void {
  const { closes, broken } = previewOf(now, { replacedNetwork: name, network: after });
  for (const text of closes.slice(0, SHOWN)) say(oneLine(`This closes ${text}`));
  if (closes.length > SHOWN) say(`This closes ${closes.length - SHOWN} more paths.`);
  for (const text of broken) say(oneLine(`Warning: ${text}`));
}
