import type { Top } from "@arctic/client";
import { type GatewayReply, mergeTop, type TopView, topRowsToAsk } from "@arctic/client/portable";
import { messageOf } from "@arctic/core/internal/base";
import { useEffect, useState } from "preact/hooks";
import { currentState } from "../state/store.ts";
import { gatewaysAmong, pollOf } from "./parts.tsx";

const ROWS = 10;
const PATIENCE_MS = 5_000;
/** A measurement takes one second, so with this pause the page updates every two seconds. */
const PAUSE_MS = 1_000;

interface LiveTop {
  readonly view?: TopView;
  readonly errorText?: string;
}

/** Measures the traffic of one gateway, or of all if `peerId` is empty, for as long as the tab is visible. */
export function useTop(peerId: string): LiveTop {
  const [live, setLive] = useState<LiveTop>({});
  const isVisible = useIsVisible();
  useEffect(() => {
    setLive({});
    if (!isVisible) return;
    const poll = pollOf(`/v1/traffic/top?limit=${topRowsToAsk(ROWS)}`, PATIENCE_MS);
    let isCurrent = true;
    let timer: ReturnType<typeof setTimeout> | undefined;
    // Each reply immediately replaces that gateway's previous reply, so a slow gateway delays only its own rows.
    let shown: readonly GatewayReply<Top>[] = [];
    const measure = async (): Promise<void> => {
      const gateways = gatewaysAmong(currentState().peers).filter(({ id }) => peerId === "" || id === peerId);
      const show = (replies: readonly GatewayReply<Top>[]): void => {
        const replyByPeer = new Map([...shown, ...replies].map((reply) => [reply.peer.id, reply]));
        shown = gateways.flatMap(({ id }) => replyByPeer.get(id) ?? []);
        if (isCurrent) setLive({ view: mergeTop(shown, peerId === "" ? "cluster" : "gateway", ROWS) });
      };
      try {
        await poll(gateways, show);
      } catch (error) {
        if (isCurrent) setLive({ errorText: messageOf(error) });
      }
      if (isCurrent) timer = setTimeout(measure, PAUSE_MS);
    };
    void measure();
    return () => {
      isCurrent = false;
      clearTimeout(timer);
    };
  }, [peerId, isVisible]);
  return live;
}

function useIsVisible(): boolean {
  const [isVisible, setVisible] = useState(!document.hidden);
  useEffect(() => {
    const listener = () => setVisible(!document.hidden);
    document.addEventListener("visibilitychange", listener);
    return () => document.removeEventListener("visibilitychange", listener);
  }, []);
  return isVisible;
}
