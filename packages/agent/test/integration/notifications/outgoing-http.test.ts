import { execFile } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Duplex } from "node:stream";
import { promisify } from "node:util";
import { createTlsIdentity } from "@arctic/dataplane";
import { expect, it, onTestFinished, vi } from "vitest";
import { proxySettingsFromEnvironment } from "../../../src/base/config/config.ts";
import { ProxyFailure, proxyFor, sendRequest } from "../../../src/base/transport/outgoing-http.ts";
import { startReceiver } from "../../helpers/network/webhook-receiver.ts";

const MODULE = new URL("../../../src/base/transport/outgoing-http.ts", import.meta.url).href;
const POST = { method: "POST", headers: {}, body: "{}" };

/** Starts a proxy on loopback, and returns its address. */
async function startProxy(onConnect: (socket: Duplex, authorization: string | undefined) => void): Promise<string> {
  const server = createServer().on("connect", ({ headers }, socket) => {
    onTestFinished(() => void socket.destroy());
    socket.on("error", () => undefined);
    onConnect(socket, headers["proxy-authorization"]);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

it.each([
  ["https://chat.example.org/", true],
  ["https://notexample.com/", true],
  ["https://11.0.0.1/", true],
  ["https://idp.test/", true],
  ["https://idp.test:8443/", false],
  ["https://example.com/", false],
  ["https://chat.example.com/", false],
  ["https://a.corp/", false],
  ["https://10.1.2.3/", false],
  ["https://[fd00::1]/", false],
  ["https://localhost/", false],
  ["http://chat.example.org/", false],
])("decides whether %s needs the proxy", (url, isProxied) => {
  const environment = { HTTPS_PROXY: "proxy:3128", no_proxy: "Example.com, .corp,10.0.0.0/8,fd00::/8,idp.test:8443," };
  const settings = proxySettingsFromEnvironment(new URL(url).protocol, environment);
  expect(proxyFor(new URL(url), settings)).toBe(isProxied ? "http://proxy:3128" : undefined);
});

// OpenSSL reads the system's store from SSL_CERT_FILE. Node reads both variables only once, so each needs a process.
it.each(["NODE_EXTRA_CA_CERTS", "SSL_CERT_FILE"])("passes a proxy, and trusts the CA in %s", async (variable) => {
  const identity = createTlsIdentity(["chat.invalid"]);
  const receiver = await startReceiver(identity);
  const folder = mkdtempSync(join(tmpdir(), "arctic-ca-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, "ca.pem"), identity.certificate);
  const authorizations: unknown[] = [];
  const proxy = await startProxy((socket, authorization) => {
    authorizations.push(authorization);
    socket.write("HTTP/1.1 200 OK\r\n\r\n");
    const upstream = connect(Number(new URL(receiver.url).port), "127.0.0.1").on("error", () => undefined);
    socket.pipe(upstream).pipe(socket);
  });
  const script = `const { sendRequest } = await import("${MODULE}");
    const reply = await sendRequest(new URL("https://chat.invalid/"), ${JSON.stringify(POST)});
    console.log(reply.destroy().statusCode);`;
  const env = { HTTPS_PROXY: `http://me:p%40ss@${proxy}`, [variable]: join(folder, "ca.pem") };
  const args = ["--conditions=arctic-source", "--input-type=module", "--eval", script];
  expect((await promisify(execFile)(process.execPath, args, { env })).stdout).toBe("200\n");
  expect(authorizations).toEqual([`Basic ${btoa("me:p@ss")}`]);
});

it("blames a proxy that refuses, and gives up on a proxy that hangs", async () => {
  onTestFinished(() => void vi.unstubAllEnvs());
  const url = new URL("https://chat.invalid/");
  vi.stubEnv("no_proxy", "other.invalid");
  vi.stubEnv("https_proxy", await startProxy((socket) => socket.end("HTTP/1.1 407 Who\r\n\r\n")));
  await expect(sendRequest(url, POST)).rejects.toEqual(new ProxyFailure("HTTP 407"));
  const limit = new AbortController();
  vi.stubEnv("https_proxy", await startProxy(() => limit.abort()));
  await expect(sendRequest(url, { ...POST, signal: limit.signal })).rejects.toMatchObject({ name: "AbortError" });
});
