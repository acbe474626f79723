import { nobleCrypto } from "@arctic/core";
import type { TransportEvent } from "@arctic/core/host";
import { describeTransport, type Station } from "@arctic/testkit/contracts/transport-contract.ts";
import { describe, expect, it } from "vitest";
import { clock } from "../../src/base/clock.ts";
import { ChannelTransport } from "../../src/transport/channel-transport.ts";
import { connectPage, listenPages } from "../../src/transport/pages.ts";
import { type Pipe, pipeOf } from "../../src/transport/pipe.ts";
import { connectWebSocket } from "../../src/transport/web-socket.ts";
import { listenWebSocket } from "../../src/transport/web-socket-server.ts";

const CLUSTER = "clu_1";
const connectToCluster = (address: string) => connectWebSocket(address, CLUSTER);

type Listen = (onPipe: (pipe: Pipe, remoteHost: string) => void) => Promise<{
  readonly addresses: readonly string[];
  close(): Promise<void>;
}>;

async function station(host: string, connect: (address: string) => Promise<Pipe>, listen: Listen): Promise<Station> {
  const transport = new ChannelTransport({ crypto: nobleCrypto, clock, connect });
  const { addresses, close } = await listen((pipe, remoteHost) => transport.accept(pipe, remoteHost));
  const stop = () => {
    transport.stop();
    void close();
  };
  return { transport, address: addresses[0] ?? "", host, stop };
}

describeTransport("host's transport over WebSockets", async () => {
  const listen: Listen = (onPipe) => listenWebSocket({ host: "127.0.0.1" }, { cluster: CLUSTER, accept: onPipe });
  return [await station("127.0.0.1", connectToCluster, listen), await station("127.0.0.1", connectToCluster, listen)];
});

describeTransport("host's transport over MessagePorts", async () => {
  const acceptByAddress = new Map<string, (pipe: Pipe, remoteHost: string) => void>();
  const connect = async (address: string) => {
    const accept = acceptByAddress.get(address);
    if (accept === undefined) throw new Error(`${address}: nothing answers at that address`);
    const { port1, port2 } = new MessageChannel();
    accept(pipeOf(port2), "");
    return pipeOf(port1);
  };
  const listenAs = (address: string): Listen => {
    return async (onPipe) => {
      acceptByAddress.set(address, onPipe);
      return { addresses: [address], close: async () => undefined };
    };
  };
  return [await station("", connect, listenAs("near:1")), await station("", connect, listenAs("far:1"))];
});

let port = 0;
describeTransport("host's transport between pages", async () => {
  const listen: Listen = (onPipe) => {
    port += 1;
    return listenPages(port, { cluster: CLUSTER, accept: onPipe });
  };
  return [await station("", connectPage, listen), await station("", connectPage, listen)];
});

describe("the host's transport", () => {
  const started = (connect: (address: string) => Promise<Pipe>) => {
    const transport = new ChannelTransport({ crypto: nobleCrypto, clock, connect });
    const events: TransportEvent[] = [];
    transport.start((event) => events.push(event));
    return { transport, events };
  };

  it("reports a dial as failed if it goes offline meanwhile", async () => {
    const { addresses, close } = await listenWebSocket(
      { host: "127.0.0.1" },
      { cluster: CLUSTER, accept: () => undefined },
    );
    const { transport, events } = started(connectToCluster);
    transport.dial({ dial: "dial-1", address: addresses[0] ?? "" });
    transport.setOnline(false);
    await expect.poll(() => events).toEqual([expect.objectContaining({ type: "dial_failed", dial: "dial-1" })]);
    await close();
  });

  it("reports a port as closed only when the other end has read everything, or is silent", async () => {
    const { port1, port2 } = new MessageChannel();
    const near = pipeOf(port1);
    const far = pipeOf(port2);
    const lonely = pipeOf(new MessageChannel().port1);
    const log: string[] = [];
    far.start(
      () => log.push("read"),
      () => log.push("far closed"),
    );
    near.start(
      () => undefined,
      () => log.push("near closed"),
    );
    near.send(Uint8Array.of(1));
    near.close();
    await expect.poll(() => log).toEqual(["read", "far closed", "near closed"]);
    await new Promise<void>((resolve) => {
      lonely.start(() => undefined, resolve);
      lonely.close();
    });
  });

  it("accepts members while silent strangers fill the limit of handshakes", async () => {
    const far = started(connectToCluster);
    const accept = (host: string) => {
      const { port1, port2 } = new MessageChannel();
      far.transport.accept(pipeOf(port2), host);
      return started(async () => pipeOf(port1)).transport;
    };
    const slow = accept("member");
    for (let count = 0; count < 100; count += 1) accept("stranger");
    const late = accept("stranger");
    for (const transport of [slow, late]) transport.dial({ dial: "dial-1", address: "far:1" });
    await expect.poll(() => far.events.map(({ type }) => type)).toEqual(["opened", "opened"]);
    for (const transport of [slow, late, far.transport]) transport.stop();
  });
});
