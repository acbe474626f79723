import type { AccessVerdict } from "@arctic/agent/client";
import { useEffect, useState } from "preact/hooks";
import { request } from "../api/request.ts";
import type { Reach, Sample } from "./reach.ts";

/** No event tells when a gateway's report changes. */
const ASK_EVERY_MS = 15_000;

export function checkAccess(sample: Sample): Promise<AccessVerdict> {
  return request("GET", `/v1/access/check?${new URLSearchParams(sample)}`);
}

/** Asks the agent about each cell, one after the other. Returns why it refuses all samples of a cell, by the cell's key. */
export function useRefusals(reachByKey: ReadonlyMap<string, Reach>): ReadonlyMap<string, string> {
  const [reasonByKey, setReasons] = useState<ReadonlyMap<string, string>>(new Map());
  useEffect(() => {
    let isCurrent = true;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const ask = async () => {
      const found = new Map<string, string>();
      for (const [key, reach] of reachByKey) {
        const reason = isCurrent ? await refusalOf(reach).catch(() => undefined) : undefined;
        if (reason !== undefined) found.set(key, reason);
      }
      if (!isCurrent) return;
      setReasons(found);
      timer = setTimeout(ask, ASK_EVERY_MS);
    };
    void ask();
    return () => {
      isCurrent = false;
      clearTimeout(timer);
    };
  }, [reachByKey]);
  return reasonByKey;
}

async function refusalOf(reach: Reach): Promise<string | undefined> {
  let refusal: string | undefined;
  for (const sample of reach.samples()) {
    const { is_allowed, reason } = await checkAccess(sample);
    if (is_allowed) return undefined;
    refusal = `${sample.source} to ${sample.destination} ${sample.port} is ${reason}`;
  }
  return refusal;
}
