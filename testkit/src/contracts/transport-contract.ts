import type { Transport, TransportEvent } from "@arctic/core/host";
import { afterEach, describe, expect, it } from "vitest";

/** One end of a transport under test. */
export interface Station {
  readonly transport: Transport;
  /** The address at which the other station reaches this station. */
  readonly address: string;
  /** This station's host, as the other station sees it. */
  readonly host: string;
  stop(): void;
}

type Opened = Extract<TransportEvent, { type: "opened" }>;

/** The tests that every transport must pass. */
export function describeTransport(name: string, pair: () => Promise<readonly [Station, Station]>): void {
  describe(`the ${name}`, () => {
    let stations: readonly Station[] = [];
    afterEach(() => {
      for (const station of stations) station.stop();
    });

    const started = async () => {
      stations = await pair();
      return stations.map((station) => {
        const events: TransportEvent[] = [];
        station.transport.start((event) => events.push(event));
        return {
          ...station,
          events,
          opened: () => events.find((event): event is Opened => event.type === "opened"),
          received: () => events.flatMap((event) => (event.type === "received" ? [event.text] : [])),
          closed: () => events.filter((event) => event.type === "closed").length,
        };
      }) as unknown as readonly [Started, Started];
    };
    const connected = async () => {
      const [near, far] = await started();
      near.transport.dial({ dial: "dial-1", address: far.address });
      await expect.poll(() => [near, far].map(({ opened }) => opened() !== undefined)).toEqual([true, true]);
      return { near, far, out: near.opened() as Opened, back: far.opened() as Opened };
    };

    it("opens a link with one channel binding on both ends", async () => {
      const { near, out, back } = await connected();
      expect(out).toMatchObject({ direction: "out", dial: "dial-1" });
      expect(back).toMatchObject({ direction: "in", remoteHost: near.host });
      expect(out.binding).toHaveLength(32);
      expect(out.binding).toEqual(back.binding);
    });

    it("carries text both ways, in order", async () => {
      const { near, far, out, back } = await connected();
      const texts = Array.from({ length: 50 }, (_, index) => `message ${index} ü`);
      for (const text of texts) near.transport.send(out.link, text);
      far.transport.send(back.link, "x".repeat(200_000));
      await expect.poll(() => near.received().map(({ length }) => length)).toEqual([200_000]);
      await expect.poll(() => far.received()).toEqual(texts);
    });

    it("reports a closed link once at both ends, and delivers nothing afterwards", async () => {
      const { near, far, out, back } = await connected();
      far.transport.close(back.link);
      near.transport.send(out.link, "too late");
      await expect.poll(() => [near.closed(), far.closed()]).toEqual([1, 1]);
      expect(far.received()).toEqual([]);
      far.transport.close(back.link);
      far.transport.send(back.link, "nobody hears");
      expect(far.closed()).toBe(1);
    });

    it("reports a failed dial", async () => {
      const [near] = await started();
      near.transport.dial({ dial: "dial-2", address: "127.0.0.1:1" });
      await expect.poll(() => near.events).toEqual([expect.objectContaining({ type: "dial_failed", dial: "dial-2" })]);
    });

    it("reports nothing after it was stopped", async () => {
      const { near, far, out } = await connected();
      far.transport.stop();
      const { length } = far.events;
      near.transport.send(out.link, "hello?");
      await expect.poll(() => near.closed()).toBe(1);
      expect(far.events).toHaveLength(length);
    });
  });
}

interface Started extends Station {
  readonly events: readonly TransportEvent[];
  opened(): Opened | undefined;
  received(): readonly string[];
  closed(): number;
}
