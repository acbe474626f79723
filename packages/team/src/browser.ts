import { nobleCrypto } from "@arctic/core";
import type { Collections } from "./collections/schema.ts";
import { indexedDbBackend } from "./store/indexed-db.ts";
import type { Team, TeamOptions } from "./team/contract.ts";
import { openTeamOn } from "./team/open-team.ts";
import type { Platform } from "./team/platform.ts";
import { connectPage, isPageAddress, listenPages } from "./transport/pages.ts";
import { connectWebSocket } from "./transport/web-socket.ts";
import type { ListenOptions } from "./transport/web-socket-server.ts";

export * from "./types.ts";

const platform: Platform<number | ListenOptions> = {
  crypto: nobleCrypto,
  openBackend: indexedDbBackend,
  connect: (address) => (isPageAddress(address) ? connectPage(address) : connectWebSocket(address)),
  listen: (options, onPipe) => listenPages((typeof options === "number" ? options : options.port) ?? 0, onPipe),
  pause() {
    // Pages in the background delay timers, but not messages.
    const { port1, port2 } = new MessageChannel();
    return new Promise((resolve) => {
      port1.onmessage = () => {
        port1.close();
        resolve();
      };
      port2.postMessage("");
    });
  },
  // The Web Cryptography API prescribes the cofactorless equation, too. Pages without TLS do not have it, except on localhost.
  async verifyAsync(publicKey, message, signature) {
    const key = await crypto.subtle.importKey("raw", publicKey as BufferSource, "Ed25519", false, ["verify"]);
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

/**
 * Opens a team in this page. The first start founds a team, or joins one by an invite. Later starts continue. `listen` accepts
 * connections from other pages of this origin.
 */
export function openTeam<const C extends Collections>(
  options: TeamOptions<C, number | ListenOptions>,
): Promise<Team<C>> {
  return openTeamOn(platform, options);
}
