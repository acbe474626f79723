import { atBoth, identities, NOW, serviceBody, serviceId, services } from "./fixtures.ts";
import { NodePair, type SentFrame } from "./node-pair.ts";
import { limited, type Row } from "./report.ts";

const RECORDS = 1000;
/** Longer than the pause between two anti-entropy rounds on one link. */
const LATER = NOW + 10_000;

/**
 * Node b lacks one of 1,000 records because a push was lost, and a's next heartbeat reveals the difference. Counts all
 * characters on the link from that heartbeat to the end of the round, excluding the record itself.
 */
export function oneMissing(): Row[] {
  const owners = identities(10);
  const records = services(owners, RECORDS - 1);
  const pair = new NodePair(records, records, owners);
  const [target] = owners;
  if (target === undefined) throw new Error("there are no owners");
  const written = pair.a.handle(
    { type: "write", kind: "service", id: serviceId(RECORDS), body: serviceBody(target, RECORDS) },
    atBoth(NOW),
  ).record;
  if (written === undefined || pair.a.registry.hashes.services === pair.b.registry.hashes.services)
    throw new Error("b should lack the record");
  pair.sent.length = 0;
  pair.deliver("a", { type: "sync" }, LATER);
  if (pair.b.registry.hashes.services !== pair.a.registry.hashes.services)
    throw new Error("anti-entropy did not deliver the record");
  return rowsOf(pair.sent, JSON.stringify(written).length);
}

function rowsOf(sent: readonly SentFrame[], recordLength: number): Row[] {
  const total = sent.reduce((sum, { length }) => sum + length, 0);
  return [
    limited("one of 1,000 records missing: bytes beyond the record", "kB", (total - recordLength) / 1000, 15),
    limited("the same: round trips after the heartbeat", "", roundTrips(sent), 1),
  ];
}

/** Number of round trips before the last push. */
function roundTrips(sent: readonly SentFrame[]): number {
  const untilPush = sent.slice(0, sent.findLastIndex(({ type }) => type === "push") + 1);
  const turns = untilPush.filter(({ from }, index) => index > 0 && from !== untilPush[index - 1]?.from).length;
  return turns / 2;
}
