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
  return linesOf(effects, effectWarnings(effects));
}

/** Returns what a service opens and closes beyond the rules. Throws the agent's refusal. */
export async function effectsOfService(body: object): Promise<string[]> {
  return linesOf(await request("POST", "/v1/services/check", { body }));
}

export function linesOf(
  effects: Record<"opens" | "closes", readonly string[]>,
  warnings: readonly string[] = [],
): string[] {
  const lines = [
    ...warnings,
    ...effects.opens.map((path) => `Opens ${path}`),
    ...effects.closes.map((path) => `Closes ${path}`),
  ];
  return lines.length > 0 ? lines : ["This change does not affect access."];
}

const TYPING_PAUSE_MS = 500;

/** Shows the effects of the form around it while the user types. */
export function LiveEffects({ changeIn }: { changeIn(form: TypedForm): object }) {
  const place = useRef<HTMLDivElement>(null);
  const [inputs, setInputs] = useState(0);
  const form = place.current?.closest("form");
  useEffect(() => {
    const around = place.current?.closest("form");
    const count = (): void => setInputs((before) => before + 1);
    around?.addEventListener("input", count);
    return () => around?.removeEventListener("input", count);
  }, []);
  const read = async () => (form && inputs > 0 ? effectsOf(changeIn(typedForm(form)) as PolicyChange) : []);
  return (
    <div ref={place}>
      <Effects input={inputs} read={read} />
    </div>
  );
}

/** Reads the effects once `input` has stopped changing. An invalid input has none: saving it shows its mistakes. */
export function Effects({ input, read }: { readonly input: unknown; read(): Promise<readonly string[]> }) {
  const [lines, setLines] = useState<readonly string[]>([]);
  useEffect(() => {
    let isCurrent = true;
    setLines([]);
    const timer = setTimeout(async () => {
      const found = await read().catch(() => []);
      if (isCurrent) setLines(found);
    }, TYPING_PAUSE_MS);
    return () => {
      isCurrent = false;
      clearTimeout(timer);
    };
  }, [input]);
  return (
    <div aria-live="polite">
      {lines.length > 0 && (
        <Card title="What changes">
          <Lines lines={lines} />
        </Card>
      )}
    </div>
  );
}
