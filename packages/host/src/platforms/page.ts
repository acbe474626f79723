import { base64urlFromBytes, nobleCrypto } from "@arctic/core";
import { clock } from "../base/clock.ts";
import type { Platform } from "../device/platform.ts";
import { indexedDbBackend } from "../store/indexed-db.ts";
import { Tabs } from "../tabs/tabs.ts";
import { connectPage, isPageAddress, listenPages } from "../transport/pages.ts";
import { connectWebSocket } from "../transport/web-socket.ts";
import type { ListenOptions } from "../transport/web-socket-server.ts";

/** Browsers: IndexedDB, WebSockets to servers, and channels to other pages. */
export const pagePlatform: Platform<number | ListenOptions> = {
  crypto: nobleCrypto,
  openBackend: indexedDbBackend,
  openTabs: Tabs.open,
  connect: (address, ...rest) => (isPageAddress(address) ? connectPage(address) : connectWebSocket(address, ...rest)),
  listen: (options, acceptor) => listenPages((typeof options === "number" ? options : options.port) ?? 0, acceptor),
  pause: () => new Promise((resolve) => clock.afterTurn(resolve)),
  // The Web Cryptography API also prescribes the cofactorless equation. It is unavailable to pages without TLS, except
  // on localhost.
  async verifyAsync(publicKey, message, signature) {
    const key = await importedKey(publicKey);
    return crypto.subtle.verify("Ed25519", key, signature as BufferSource, message as BufferSource);
  },
  onResume(callback) {
    const events = ["online", "pageshow", "visibilitychange"];
    for (const event of events) addEventListener(event, callback);
    return () => {
      for (const event of events) removeEventListener(event, callback);
    };
  },
};

/** Caches the last imported key, because records arrive in long runs from one author. */
let lastKey: { readonly text: string; readonly imported: Promise<CryptoKey> } | undefined;

function importedKey(publicKey: Uint8Array): Promise<CryptoKey> {
  const text = base64urlFromBytes(publicKey);
  if (lastKey?.text !== text)
    lastKey = {
      text,
      imported: crypto.subtle.importKey("raw", publicKey as BufferSource, "Ed25519", false, ["verify"]),
    };
  return lastKey.imported;
}
