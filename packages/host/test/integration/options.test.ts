import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { createSecret, type HostWarning, openNode } from "@arctic/host";
import { describe, expect, it, onTestFinished } from "vitest";
import { addressOf, LOOPBACK, openForTest } from "../support/nodes.ts";

async function freeAddress(): Promise<string> {
  const node = await openForTest({ listen: LOOPBACK });
  const address = addressOf(node);
  await node.close();
  return address;
}

describe("an option", () => {
  it.each([
    [{ kinds: 7 }, "kinds: pass"],
    [{ store: 7 }, "store: pass"],
    [{ invite: {} }, "invite: pass"],
    [{ listen: "http://127.0.0.1:7946" }, "listen: pass"],
    [{ listen: Number.NaN }, "listen: pass"],
    [{ listen: "127.0.0.1:70000" }, "listen.port: pass"],
    [{ listen: { server: () => undefined } }, "listen.server: pass"],
    [{ listen: { address: "example.com" } }, "listen.address: example.com is not an address"],
    [{ listen: { address: `ws://example.com/${"a".repeat(250)}` } }, "is too long"],
    [{ connection: "ws://user:password@127.0.0.1/" }, "connection: "],
    [{ onWarning: "log" }, "onWarning: pass"],
    [{ secret: "for cookies" }, "secret: "],
    [{ secret: "s".repeat(43), invite: "text" }, "secret and invite: pass only one"],
    [{ shared: true }, "shared: pass"],
    [{ shared: { flags: {} } }, "shared: pass"],
  ])("is refused by name: %j", async (wrong, message) => {
    await expect(openNode({ kinds: {}, ...wrong } as never)).rejects.toMatchObject({
      code: "option_invalid",
      message: expect.stringContaining(message),
    });
  });

  it("causes a warning with the right name if it is misspelt", async () => {
    const warnings: HostWarning[] = [];
    const misspelt = {
      seed: "127.0.0.1:7946",
      sotre: "a.db",
      listen: { host: "127.0.0.1", adress: "example.com:443" },
    };
    await openForTest({ ...(misspelt as object), onWarning: (warning) => warnings.push(warning) });
    expect(warnings[0]?.message).toContain(
      "seed (write seeds), sotre (write store), listen.adress (write listen.address)",
    );
  });

  it("may be null, and causes a warning if its name is unknown", async () => {
    const warnings: HostWarning[] = [];
    const configuration = { store: null, listen: false, name: "a", names: [], logLevel: "info", unset: undefined };
    await openForTest({ ...(configuration as object), onWarning: (warning) => warnings.push(warning) });
    expect(warnings).toEqual([{ code: "option_unknown", message: expect.stringMatching(/: names, logLevel$/) }]);
  });

  it("listen may be a text", async () => {
    const listen = await freeAddress();
    const node = await openNode({ kinds: {}, listen });
    onTestFinished(() => node.close());
    expect(addressOf(node as never)).toBe(listen);
  });
});

describe("a node behind a proxy that forwards one path", () => {
  it("is reached by its invite, and as a seed", async () => {
    const server = createServer();
    const proxy = createServer().listen(0, "127.0.0.1");
    onTestFinished(() => void proxy.close());
    proxy.on("upgrade", (request, socket, head) =>
      request.url?.startsWith("/sync?site=a&") ? server.emit("upgrade", request, socket, head) : socket.destroy(),
    );
    await once(proxy, "listening");
    const address = `ws://127.0.0.1:${(proxy.address() as AddressInfo).port}/sync?site=a`;
    const secret = createSecret();
    const hub = await openForTest({ secret, listen: { server, address } });
    await openForTest({ invite: hub.invite() });
    await openForTest({ secret, seeds: address });
    await expect.poll(() => hub.peers().filter(({ isAlive }) => isAlive)).toHaveLength(3);
  });
});

describe("a founder", () => {
  it("is told about the option secret if it returns with an empty disk", async () => {
    const first = await openForTest({ listen: LOOPBACK });
    await openForTest({ invite: first.invite() });
    const port = Number(addressOf(first).split(":")[1]);
    await first.close();
    const warning = await new Promise((onWarning) => void openForTest({ listen: { ...LOOPBACK, port }, onWarning }));
    expect(warning).toEqual({ code: "other_cluster", message: expect.stringContaining("option secret") });
  });

  it("is not warned because another fleet lists it as a seed", async () => {
    const warnings: HostWarning[] = [];
    const founder = await openForTest({ listen: LOOPBACK, onWarning: (warning) => warnings.push(warning) });
    await openForTest({ secret: createSecret(), seeds: addressOf(founder) });
    expect(warnings).toEqual([]);
  });
});
