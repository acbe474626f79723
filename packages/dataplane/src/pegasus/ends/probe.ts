import type { ProbeOutcome } from "../contract.ts";
import type { OpenRequest } from "../frames/frame.ts";
import type { PeerLinks } from "../peers/peer-links.ts";

/** Opens a flow to a service's peer, as if a client had connected, and ends it as soon as its outcome is known. */
export function probeFlow(links: PeerLinks | undefined, request: OpenRequest, limitMs: number): Promise<ProbeOutcome> {
  const startedAt = performance.now();
  const elapsedMs = () => Math.round((performance.now() - startedAt) * 10) / 10;
  if (links === undefined) return Promise.resolve({ type: "no_link", reason: "the plan has no link to that peer" });
  return new Promise((resolve) => {
    links.whenUp(limitMs, (mux) => {
      if (mux === undefined) return resolve({ type: "no_link", reason: links.lastError ?? "no answer yet" });
      const flow = mux.open({ ...request, isHandshakeOnly: true });
      const end = (outcome: ProbeOutcome) => {
        clearTimeout(timer);
        flow.reset("cancelled");
        resolve(outcome);
      };
      const timer = setTimeout(() => end({ type: "silent", afterMs: elapsedMs() }), limitMs - elapsedMs());
      flow.attach({
        accepted: () => end({ type: "connected", afterMs: elapsedMs() }),
        data: () => {},
        ended: () => {},
        reset: (code) => end({ type: "reset", code }),
        writable: () => {},
      });
    });
  });
}
