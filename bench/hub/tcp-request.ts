import type { OpenRequest } from "../../packages/dataplane/src/pegasus/frames/frame.ts";
import type { PeerLinks } from "../../packages/dataplane/src/pegasus/peers/peer-links.ts";

/** One request of a branch over its link to the hub. */

/** The reason why a request got no reply, or `undefined` if it succeeded. */
export type Failure = string | undefined;

/** If a timer is this late, the process was not scheduled, and the reply may be waiting in its socket. */
const LATE_MS = 500;

/** Sends the bytes in a new flow, and waits for the first bytes of the answer. */
export function askOverLink(hub: PeerLinks, request: OpenRequest, bytes: Buffer, limitMs: number): Promise<Failure> {
  return new Promise((resolve) => {
    hub.whenUp(limitMs, (mux) => {
      if (mux === undefined) {
        resolve(`no link to the hub: ${hub.lastError ?? "it is being dialled"}`);
        return;
      }
      const flow = mux.open(request);
      const openedAt = performance.now();
      let isConnected = false;
      const finish = (failure: Failure): void => {
        clearTimeout(timer);
        resolve(failure);
      };
      const timer = setTimeout(() => {
        finish(causeOfTimeout(hub, openedAt, limitMs, isConnected));
        flow.reset("cancelled");
      }, limitMs);
      flow.attach({
        accepted: () => {
          isConnected = true;
        },
        data: (answer) => {
          flow.consume(answer.length);
          finish(undefined);
        },
        ended: (isBroken) => {
          finish(`the server ${isBroken ? "reset" : "closed"} the connection without an answer`);
          flow.reset("cancelled");
        },
        reset: (code) => finish(`the flow was reset: ${code}`),
        writable: () => {},
      });
      flow.write(bytes);
      flow.end();
    });
  });
}

function causeOfTimeout(hub: PeerLinks, openedAt: number, limitMs: number, isConnected: boolean): string {
  if (performance.now() - openedAt > limitMs + LATE_MS) return "timeout while the branch's own process got no CPU";
  if (hub.session === undefined) return `timeout after the link was lost: ${hub.lastError}`;
  if (isConnected) return "timeout after the hub had connected to the server";
  return hub.session.receivedAt > openedAt
    ? "timeout while the link worked, but the hub had not connected to the server"
    : "timeout while nothing arrived on the link";
}
