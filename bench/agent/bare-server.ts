import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { createTlsIdentity } from "@arctic/dataplane";

/** Node's HTTPS server alone. It answers every request with the same text. */
const [body = ""] = process.argv.slice(2);
const { certificate, privateKey: key } = createTlsIdentity();
const server = createServer({ cert: certificate, key, minVersion: "TLSv1.3" }, (_, response) => {
  response.writeHead(200, { "content-type": "application/json", "content-length": Buffer.byteLength(body) });
  response.end(body);
});
server.listen(0, "127.0.0.1", () => process.send?.((server.address() as AddressInfo).port));
