import { setImmediate as nextTurn } from "node:timers/promises";
import type { SignatureChecks, Transport, TransportEvent } from "@arctic/core/host";
import { expect, test } from "vitest";
import { CheckedTransport } from "../../src/transport/checked-transport.ts";

/** A transport whose signature checks last until `finishChecks`. */
function slowlyChecked() {
  const { promise, resolve } = Promise.withResolvers<void>();
  const delivered: TransportEvent[] = [];
  let emit: (event: TransportEvent) => void = () => undefined;
  const inner = { start: (listener) => (emit = listener) } as Pick<Transport, "start"> as Transport;
  const checks = { prepareMessage: () => promise } as Pick<SignatureChecks, "prepareMessage"> as SignatureChecks;
  new CheckedTransport(inner, checks, () => false).start((event) => delivered.push(event));
  const finishChecks = () => {
    resolve();
    return nextTurn();
  };
  return { emit, delivered, finishChecks };
}

const received = (link: string, text: string): TransportEvent => ({ type: "received", link, text });
const closed: TransportEvent = { type: "closed", link: "a" };

test.each([
  ["being checked", [received("a", "removal"), closed]],
  ["behind an earlier message", [received("a", "item"), received("a", "removal"), closed]],
  ["behind another link's message", [received("b", "item"), received("a", "removal"), closed]],
])("a link's last message that is %s is delivered with the close, and only once", async (_, events) => {
  const { emit, delivered, finishChecks } = slowlyChecked();
  for (const event of events) emit(event);
  expect(delivered).toEqual(events);
  const later = received("b", "later");
  emit(later);
  expect(delivered).toEqual(events);
  await finishChecks();
  expect(delivered).toEqual([...events, later]);
});

test("a long backlog waits for its checks, so that the page does not freeze", async () => {
  const { emit, delivered, finishChecks } = slowlyChecked();
  const events = [received("a", "x".repeat(100_000)), closed];
  for (const event of events) emit(event);
  expect(delivered).toEqual([]);
  await finishChecks();
  expect(delivered).toEqual(events);
});
