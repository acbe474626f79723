import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { issueVoucher } from "@arctic/core";
import type { TransportEvent } from "@arctic/core/host";
import { createTlsIdentity } from "@arctic/dataplane";
import { until } from "@arctic/testkit/agents/agents.ts";
import { crypto, customerId, newIdentity } from "@arctic/testkit/agents/records.ts";
import { describeTransport, type Station } from "@arctic/testkit/contracts/transport-contract.ts";
import { describe, expect, it } from "vitest";
import { systemClock } from "../../src/base/host/clock.ts";
import { WebSocketTransport } from "../../src/base/transport/websocket-transport.ts";
import { createMemoryNetwork } from "../helpers/doubles/memory-transport.ts";

let links = 0;

async function memoryStations(): Promise<readonly [Station, Station]> {
  const network = createMemoryNetwork();
  const make = (host: string): Station => {
    const transport = network.transport(`${host}:1`);
    return { transport, address: `${host}:1`, host, stop: () => transport.stop() };
  };
  return [make("192.0.2.1"), make("192.0.2.2")];
}

async function webSocketStation(): Promise<Station> {
  const transport = new WebSocketTransport({
    clock: systemClock,
    allowLoopback: true,
    createLinkId: () => {
      links += 1;
      return `link-${links}`;
    },
  });
  const tls = createTlsIdentity();
  const server = createServer({ key: tls.privateKey, cert: tls.certificate, minVersion: "TLSv1.3" });
  server.on("upgrade", (request, socket, head) => transport.acceptUpgrade(request, socket, head));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return {
    transport,
    address: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    host: "127.0.0.1",
    stop() {
      transport.stop();
      server.close();
      server.closeAllConnections();
    },
  };
}
const webSocketStations = async () => [await webSocketStation(), await webSocketStation()] as const;

describeTransport("memory transport", memoryStations);
describeTransport("websocket transport", webSocketStations);

describe.each([
  ["memory", memoryStations],
  ["websocket", webSocketStations],
])("the %s transport of the agent", (_, pair) => {
  it("delivers a voucher with the request for a link", async () => {
    const [near, far] = await pair();
    const events: TransportEvent[] = [];
    near.transport.start(() => undefined);
    far.transport.start((event) => events.push(event));
    const newcomer = newIdentity();
    const voucher = issueVoucher(crypto, newIdentity(), newcomer, customerId, Date.now());
    near.transport.dial({ dial: "dial-3", address: far.address, voucher });
    await expect.poll(() => events).toMatchObject([{ direction: "in", voucher }]);
    for (const station of [near, far]) station.stop();
  });
});

describe("the websocket transport", () => {
  it("dials loopback only if that is allowed, and never link-local or metadata addresses", async () => {
    for (const [allowLoopback, address] of [
      [false, "127.0.0.1:9"],
      [false, "[::1]:9"],
      [true, "169.254.169.254:80"],
      [true, "[fe80::1]:80"],
      [true, "0.0.0.0:80"],
      [true, "[fd00:ec2::254]:80"],
    ] as const) {
      const transport = new WebSocketTransport({ clock: systemClock, allowLoopback, createLinkId: () => "x" });
      const events: TransportEvent[] = [];
      transport.start((event) => events.push(event));
      transport.dial({ dial: "d", address });
      const [event] = await until("an answer", () => (events.length > 0 ? events : undefined));
      expect(event).toMatchObject({ type: "dial_failed", reason: expect.stringMatching(/loopback|never dial/) });
      transport.stop();
    }
  });

  it("closes a link that sends a frame larger than 1 MiB", async () => {
    const stations = await webSocketStations();
    const [near, far] = stations;
    const heard: TransportEvent[] = [];
    const dialled: TransportEvent[] = [];
    near.transport.start((event) => dialled.push(event));
    far.transport.start((event) => heard.push(event));
    near.transport.dial({ dial: "d", address: far.address });
    await expect.poll(() => dialled[0]?.type).toBe("opened");
    near.transport.send(dialled[0]?.type === "opened" ? dialled[0].link : "", "x".repeat(1024 * 1024 + 1));
    await expect.poll(() => heard.map(({ type }) => type)).toEqual(["opened", "closed"]);
    for (const station of stations) station.stop();
  });
});
