import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { openStateDir } from "../../../src/base/linux/state-dir.ts";
import { TunnelController } from "../../../src/tempest/tunnel-controller.ts";
import type { Wireguard, WireguardConfig, WireguardPeerStatus } from "../../../src/tempest/wireguard.ts";
import { plannedEndpoints, wireguardChanges } from "../../../src/tempest/wireguard-changes.ts";

/**
 * Key rotation on virtual time, with a peer that has roamed away from its planned endpoint, as a peer behind NAT does.
 */

const ROAMED = "198.51.100.7:4000";
const NO_SESSION = { handshakeAt: undefined, bytesIn: 0, bytesOut: 0 };

let folder: string;
let controller: TunnelController;
let config: WireguardConfig | undefined;
let statusByKey: Map<string, WireguardPeerStatus>;
let ownKey: number;

const wireguard: Wireguard = {
  up: async () => 0,
  down: async () => {},
  status: async () => statusByKey,
  configure: async (next) => {
    const planned = config && plannedEndpoints(config);
    const known = statusByKey;
    const peers = [...known].map(([publicKey, status]) => ({ ...status, publicKey, allowedIps: [], keepaliveS: 0 }));
    const changes = wireguardChanges({ listenPort: 0, privateKey: "", peers }, next, planned);
    statusByKey = new Map();
    for (const peer of next.peers) {
      const status: WireguardPeerStatus = known.get(peer.publicKey) ?? NO_SESSION;
      const endpoint =
        changes?.peers.find(({ publicKey }) => publicKey === peer.publicKey)?.endpoint ?? status.endpoint;
      statusByKey.set(peer.publicKey, { ...status, endpoint });
    }
    config = next;
  },
};

function announce(publicKey: string): Promise<void> {
  const peer = { peerId: "peer", publicKey, endpoint: { address: "192.0.2.1", port: 1 }, overlayAddress: "fd00::2" };
  return controller.start({ name: "tempest0", listenPort: 0, overlayAddress: "fd00::1", peers: [peer] });
}

function shakeHands(publicKey: string): void {
  statusByKey.set(publicKey, { endpoint: ROAMED, handshakeAt: Date.now(), bytesIn: 148, bytesOut: 92 });
}

function pollAfter(ms: number): Promise<void> {
  vi.advanceTimersByTime(ms);
  return controller.poll();
}

beforeEach(async () => {
  vi.useFakeTimers({ toFake: ["Date", "performance"] });
  folder = await mkdtemp(join(tmpdir(), "arctic-tunnel-"));
  config = undefined;
  statusByKey = new Map();
  ownKey = 1;
  controller = new TunnelController({
    wireguard,
    state: await openStateDir(folder),
    tunnelKey: () => ({ privateKey: Uint8Array.of(ownKey), publicKey: String(ownKey) }),
    // There is no namespace to enter, so the path probes get no socket.
    within: () => undefined as never,
  });
  await announce("old");
  shakeHands("old");
  await announce("next");
  await pollAfter(2_000);
});

afterEach(async () => {
  vi.useRealTimers();
  await controller.stop();
  await rm(folder, { recursive: true });
});

test("the next poll installs this host's new key", async () => {
  ownKey = 2;
  await pollAfter(0);
  expect(config?.privateKey).toEqual(Uint8Array.of(2));
});

test("a peer's next key keeps the endpoint that its handshake came from", async () => {
  shakeHands("next");
  await pollAfter(200);
  await announce("next");
  expect([...statusByKey]).toMatchObject([["next", { endpoint: ROAMED }]]);
});

test("if both keys change, the peer's next key is tried within 400 ms, at the endpoint that worked", async () => {
  ownKey = 2;
  await pollAfter(0);
  await pollAfter(200);
  await pollAfter(200);
  expect(statusByKey.get("next")?.endpoint).toBe(ROAMED);
  await pollAfter(200);
  expect(statusByKey.get("next")?.endpoint).toBe(ROAMED);
});
