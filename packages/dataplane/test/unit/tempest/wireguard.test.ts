import { fault, faultText } from "@arctic/core/faults";
import { expect, test } from "vitest";
import { findWireguard } from "../../../src/tempest/find-wireguard.ts";
import { deviceFromDump, wgSetArguments } from "../../../src/tempest/kernel-wireguard.ts";
import { uapiDeviceFrom, uapiSetRequest } from "../../../src/tempest/uapi.ts";
import type { WireguardPeer } from "../../../src/tempest/wireguard.ts";
import { rewrittenEndpoints, type WireguardDevice, wireguardChanges } from "../../../src/tempest/wireguard-changes.ts";
import { createMemoryRunner } from "../../support/memory-runner.ts";

const KEY_HEX = "11".repeat(32);
const KEY = Buffer.from(KEY_HEX, "hex").toString("base64url");
const OTHER_HEX = "22".repeat(32);
type Carrying = Extract<WireguardPeer, { type: "carrying" }>;
const peerOf = (more: Partial<Carrying> = {}): Carrying => ({
  type: "carrying",
  publicKey: KEY,
  endpoint: { address: "10.71.2.2", port: 51_840 },
  overlayAddress: "fd61:7263:7469::b",
  ...more,
});
const STANDBY: WireguardPeer = { type: "standby", publicKey: Buffer.from(OTHER_HEX, "hex").toString("base64url") };
const config = (...peers: WireguardPeer[]) => ({ privateKey: new Uint8Array(32), listenPort: 51_840, peers });
const EMPTY: WireguardDevice = { listenPort: 0, privateKey: "", peers: [] };
const ZEROS = "00".repeat(32);
const base64 = (hex: string): string => Buffer.from(hex, "hex").toString("base64");

function uapiChange(...compared: Parameters<typeof wireguardChanges>): string | undefined {
  const changes = wireguardChanges(...compared);
  return changes && uapiSetRequest(changes);
}

function wgSet(...compared: Parameters<typeof wireguardChanges>): string | undefined {
  const changes = wireguardChanges(...compared);
  return changes && wgSetArguments(changes).join(" ");
}

test("a fresh device gets key, port and peers in one request", () => {
  expect(uapiChange(EMPTY, config(peerOf()), new Map())?.split("\n")).toEqual([
    "set=1",
    `private_key=${"00".repeat(32)}`,
    "listen_port=51840",
    `public_key=${KEY_HEX}`,
    "endpoint=10.71.2.2:51840",
    "persistent_keepalive_interval=25",
    "replace_allowed_ips=true",
    "allowed_ip=fd61:7263:7469::b/128",
    "",
    "",
  ]);
});

test("a roaming peer is called at its last endpoint, and then keeps the one that it has", () => {
  const roaming = { type: "roaming", publicKey: KEY, allowedIps: ["10.213.0.1/32"] } as const;
  const called = config({ ...roaming, lastEndpoint: "10.9.9.9:1234" });
  expect(uapiChange(EMPTY, called, new Map())).toContain("endpoint=10.9.9.9:1234\npersistent_keepalive_interval=25\n");
  expect(uapiChange(uapiDeviceFrom(ANSWER), config(roaming), new Map())).toContain(
    `${KEY_HEX}\npersistent_keepalive_interval=0\n`,
  );
});

test("a peer keeps its session and its endpoint when WireGuard forgets the source address for it", () => {
  expect(uapiSetRequest(rewrittenEndpoints(uapiDeviceFrom(ANSWER)))).toBe(
    `set=1\npublic_key=${KEY_HEX}\nendpoint=10.9.9.9:1234\n\n`,
  );
});

const ANSWER = [
  `private_key=${ZEROS}`,
  "listen_port=51840",
  `public_key=${KEY_HEX}`,
  "endpoint=10.9.9.9:1234",
  "last_handshake_time_sec=1700000000",
  "last_handshake_time_nsec=500000000",
  "tx_bytes=10",
  "rx_bytes=20",
  "persistent_keepalive_interval=25",
  "allowed_ip=fd61:7263:7469::b/128",
  "errno=0",
];

test("a device's answer is parsed", () => {
  expect(uapiDeviceFrom(ANSWER)).toEqual({
    listenPort: 51_840,
    privateKey: ZEROS,
    peers: [
      {
        publicKey: KEY,
        endpoint: "10.9.9.9:1234",
        handshakeAt: 1_700_000_000_500,
        bytesIn: 20,
        bytesOut: 10,
        keepaliveS: 25,
        allowedIps: ["fd61:7263:7469::b/128"],
      },
    ],
  });
});

test("an up-to-date device gets no request, even if the peer has roamed", () => {
  const planned = new Map([[KEY, "10.71.2.2:51840"]]);
  expect(uapiChange(uapiDeviceFrom(ANSWER), config(peerOf()), planned)).toBeUndefined();
});

test("a peer's new endpoint is set, and nothing else changes", () => {
  const planned = new Map([[KEY, "10.71.2.2:51840"]]);
  const change = uapiChange(
    uapiDeviceFrom(ANSWER),
    config(peerOf({ endpoint: { address: "fd71:2::2", port: 51_841 } })),
    planned,
  );
  expect(change).toBe(`set=1\npublic_key=${KEY_HEX}\nendpoint=[fd71:2::2]:51841\n\n`);
});

test("a peer that is gone from the plan is removed", () => {
  const other = peerOf({
    publicKey: Buffer.from(OTHER_HEX, "hex").toString("base64url"),
    overlayAddress: "fd61:7263:7469::a",
  });
  const change = uapiChange(uapiDeviceFrom(ANSWER), config(other), new Map());
  expect(change).toContain(`public_key=${KEY_HEX}\nremove=true\npublic_key=${OTHER_HEX}\nendpoint=`);
});

test("a peer's next key gets no address and no keepalive, and the current key is unchanged", () => {
  const planned = new Map([[KEY, "10.71.2.2:51840"]]);
  const change = uapiChange(uapiDeviceFrom(ANSWER), config(peerOf(), STANDBY), planned);
  expect(change).toBe(`set=1\npublic_key=${OTHER_HEX}\n\n`);
  const known = uapiDeviceFrom([...ANSWER.slice(0, -1), `public_key=${OTHER_HEX}`, "errno=0"]);
  expect(uapiChange(known, config(peerOf(), STANDBY), planned)).toBeUndefined();
});

test("when a peer switches keys, one request moves the address and removes the old key", () => {
  const known = uapiDeviceFrom([...ANSWER.slice(0, -1), `public_key=${OTHER_HEX}`, "errno=0"]);
  expect(uapiChange(known, config(peerOf({ publicKey: STANDBY.publicKey })), new Map())?.split("\n")).toEqual([
    "set=1",
    `public_key=${KEY_HEX}`,
    "remove=true",
    `public_key=${OTHER_HEX}`,
    "endpoint=10.71.2.2:51840",
    "persistent_keepalive_interval=25",
    "replace_allowed_ips=true",
    "allowed_ip=fd61:7263:7469::b/128",
    "",
    "",
  ]);
});

test("a key that is no longer in use loses its address and its keepalive", () => {
  const standby: WireguardPeer = { type: "standby", publicKey: KEY };
  expect(uapiChange(uapiDeviceFrom(ANSWER), config(standby), new Map())).toBe(
    `set=1\npublic_key=${KEY_HEX}\npersistent_keepalive_interval=0\nreplace_allowed_ips=true\n\n`,
  );
});

test("a new private key is set, and nothing else changes", () => {
  const planned = new Map([[KEY, "10.71.2.2:51840"]]);
  const wanted = { ...config(peerOf()), privateKey: new Uint8Array(32).fill(7) };
  expect(uapiChange(uapiDeviceFrom(ANSWER), wanted, planned)).toBe(`set=1\nprivate_key=${"07".repeat(32)}\n\n`);
});

/** WireGuard prints the private key after clamping it. */
const CLAMPED_ZEROS = `${"00".repeat(31)}40`;
const DUMP = [
  `${base64(CLAMPED_ZEROS)}\tpublic\t51840\toff`,
  `${base64(KEY_HEX)}\t(none)\t10.9.9.9:1234\tfd61:7263:7469::b/128\t1700000000\t20\t10\t25\n`,
].join("\n");

test("the output of wg show is parsed", () => {
  expect(deviceFromDump("(none)\t(none)\t0\toff\n")).toEqual(EMPTY);
  expect(deviceFromDump(DUMP)).toEqual({
    listenPort: 51_840,
    privateKey: CLAMPED_ZEROS,
    peers: [{ ...uapiDeviceFrom(ANSWER).peers[0], handshakeAt: 1_700_000_000_000, precisionMs: 1000 }],
  });
});

test("the kernel's WireGuard gets its private key by standard input, and a peer's next key without an address", () => {
  expect(wgSet(EMPTY, config(peerOf(), STANDBY), undefined)).toBe(
    `private-key /dev/stdin listen-port 51840 peer ${base64(KEY_HEX)} endpoint 10.71.2.2:51840 persistent-keepalive 25 ` +
      `allowed-ips fd61:7263:7469::b/128 peer ${base64(OTHER_HEX)}`,
  );
});

test("a change of one peer names no other peer", () => {
  const planned = new Map([[KEY, "10.71.2.2:51840"]]);
  expect(wgSet(deviceFromDump(DUMP), config(peerOf(), STANDBY), planned)).toBe(`peer ${base64(OTHER_HEX)}`);
  expect(wgSet(deviceFromDump(DUMP), config(), planned)).toBe(`peer ${base64(KEY_HEX)} remove`);
});

test.each([
  ["a restart of the data plane", peerOf(), undefined],
  ["a plan that names the endpoint that the peer has roamed to", peerOf({ lastEndpoint: "10.9.9.9:1234" }), new Map()],
  ["another spelling of an address", peerOf({ overlayAddress: "fd61:7263:7469:0:0:0:0:000b" }), undefined],
])("%s changes nothing", (_, peer, planned) => {
  expect(wgSet(deviceFromDump(DUMP), config(peer), planned)).toBeUndefined();
});

test.each([
  ["the kernel's and wg", { kernel: true, wg: true, go: true }, "kernel"],
  ["the kernel's without wg, and wireguard-go", { kernel: true, wg: false, go: true }, "userspace"],
  ["wireguard-go alone", { kernel: false, wg: true, go: true }, "userspace"],
  ["the kernel's without wg", { kernel: true, wg: false, go: false }, "install the package wireguard-tools"],
  ["none", { kernel: false, wg: true, go: false }, "install the package wireguard-go"],
])("on a host that has %s, it is chosen, or the package to install is named", async (_, has, expected) => {
  const runner = createMemoryRunner(([program, , verb]) => {
    if (program === "ip") return has.kernel || verb === "delete" ? {} : { code: 2, stderr: "Unknown device type." };
    return (program === "wg" ? has.wg : has.go) ? {} : undefined;
  });
  const found = await findWireguard(runner);
  if (found.backend === "none")
    expect(faultText(fault("wireguard_failed", { cause: found.missing }))).toContain(expected);
  else expect(found.backend).toBe(expected);
  const links = runner.recorded.filter(({ argv }) => argv[0] === "ip").map(({ argv }) => argv[2]);
  expect(links).toEqual(has.kernel ? ["add", "delete"] : ["add"]);
});
