/** Shows what a change will do. The agent computes the effects, as it does for the CLI. */

import type { PolicyChange } from "@arctic/client";
import type { PlannedService } from "@arctic/client/schema";
import { effectWarnings } from "@arctic/controlplane";
import { useEffect, useRef, useState } from "preact/hooks";
import { request } from "../api/request.ts";
import { Lines } from "../parts/confirm.tsx";
import { Card } from "../parts/parts.tsx";
import type { TypedForm } from "./typed-form.ts";
import { typedForm } from "./typed-form.ts";

/** Returns the effects of the changes, one in each line. Throws the agent's refusal. */
export function effectsOf(...changes: readonly PolicyChange[]): Promise<string[]> {
  return effectsAfter([], changes);
}

/** Like {@link effectsOf}, for changes that follow the planned changes of services. */
export async function effectsAfter(
  services: readonly PlannedService[],
  changes: readonly PolicyChange[],
): Promise<string[]> {
  const { effects } = await request("POST", "/v1/access/changes/check", {
    body: { changes, services: services.length > 0 ? services : undefined },
  });
  if (effects === undefined) return [];
  const lines = [
    ...effectWarnings(effects),
    ...effects.opens.map((path) => `Opens ${path}`),
    ...effects.closes.map((path) => `Closes ${path}`),
  ];
  return lines.length > 0 ? lines : ["This change does not affect access."];
}

const TYPING_PAUSE_MS = 500;

/** Shows the effects of the form around it while the user types. An invalid form has none: saving it shows its mistakes. */
export function LiveEffects({ changeIn }: { changeIn(form: TypedForm): object }) {
  const place = useRef<HTMLDivElement>(null);
  const [lines, setLines] = useState<readonly string[]>([]);
  useEffect(() => {
    const form = place.current?.closest("form");
    if (!form) return undefined;
    let latest: ReturnType<typeof setTimeout> | undefined;
    const read = async () => effectsOf(changeIn(typedForm(form)) as PolicyChange);
    const update = (): void => {
      clearTimeout(latest);
      setLines([]);
      const timer = setTimeout(async () => {
        const found = await read().catch(() => []);
        if (latest === timer) setLines(found);
      }, TYPING_PAUSE_MS);
      latest = timer;
    };
    form.addEventListener("input", update);
    return () => {
      clearTimeout(latest);
      form.removeEventListener("input", update);
    };
  }, []);
  return (
    <div ref={place} aria-live="polite">
      {lines.length > 0 && (
        <Card title="What changes">
          <Lines lines={lines} />
        </Card>
      )}
    </div>
  );
}
