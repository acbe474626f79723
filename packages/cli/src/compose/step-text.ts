import { type StepDetails, withGrantMark } from "@arctic/controlplane";
import { planEffectLines } from "../access/preview.ts";
import { undoneLines } from "../history/undo.ts";
import type { Plan, Step } from "./plan.ts";
import { isAccessStep } from "./policy/plan.ts";

/** Describes a step in one line. */
export function stepText(step: Step): string {
  switch (step.type) {
    case "bootstrap":
      return step.role === "founder"
        ? `bootstrap ${step.peer} at ${step.address}: the first peer of the cluster`
        : `bootstrap ${step.peer} at ${step.address}`;
    case "add":
      return `add ${step.peer} at ${step.address} to the cluster`;
    case "update_peer":
      return `update peer ${step.peer}: ${step.differs.join(", ")}`;
    case "create_service":
      return `create service ${step.service.name}: ${step.service.source_peer} to ${step.service.target_peer}`;
    case "update_service":
      return `update service ${step.service.name}: ${step.differs.join(", ")}`;
    case "delete_service":
      return `delete service ${step.name} (${step.id}): ${REASON_TO_DELETE[step.why]}`;
    case "approve_service":
      return `approve service ${step.current.name}`;
    default:
      return step.text;
  }
}

const REASON_TO_DELETE = {
  moved: "it moves to another source peer",
  pruned: "it is not in the file",
  repeated: "its source peer has two services with that name, and the file has one",
};

const ALWAYS_GRANTING: readonly Step["type"][] = ["add", "create_service", "approve_service"];

/** Converts a step for JSON and YAML output. */
export function stepValue(step: Step): StepDetails & Pick<Step, "type"> {
  return {
    type: step.type,
    text: stepText(step),
    changes: "differs" in step ? step.differs : [],
    grants_access: "isGranting" in step ? step.isGranting : ALWAYS_GRANTING.includes(step.type),
  };
}

/**
 * Formats a step of the plan. Only access steps get their changed fields appended: peer and service steps already list
 * them.
 */
function planLine(step: Step): string {
  const { text, changes, grants_access } = stepValue(step);
  const fields = isAccessStep(step) && changes.length > 0 ? ` (${changes.join(", ")})` : "";
  return withGrantMark(text + fields, grants_access);
}

export function planText(plan: Plan): string {
  const steps = isEqual(plan)
    ? ["Nothing to do: the cluster matches the file."]
    : plan.steps.map((step, index) => `${String(index + 1).padStart(3)}. ${planLine(step)}`);
  const away = plan.unreachable.map(({ peer, reason }) => `  !  ${peer} cannot be reached: ${reason}`);
  const failing = plan.steps.flatMap((step, index) =>
    plan.blocked.has(step) ? `  !  step ${index + 1} will fail: ${plan.blocked.get(step)} is down` : [],
  );
  const { unlisted } = plan.access;
  const staying = unlisted.map(
    (what) => `  !  the ${what} is not in the file: --prune deletes it, and --no-prune keeps it`,
  );
  const skipped = plan.access.skipped.map(({ text, reason }) => `  !  skipped ${text}: ${reason}`);
  const suspended = plan.access.staySuspended.map(
    (name) => `  !  the device ${name} stays suspended. To end that: arctic devices resume ${name}`,
  );
  return [
    ...steps,
    ...planEffectLines(plan.access),
    ...undoneLines(plan.undoes ?? []).map((line) => `  !  ${line}`),
    ...skipped,
    ...suspended,
    ...staying,
    ...away,
    ...failing,
  ].join("\n");
}

/** Returns true if the cluster matches the file exactly. Services that are not in the file are ignored. */
export function isEqual({ steps, access }: Plan): boolean {
  return steps.length === 0 && access.unlisted.length === 0 && access.skipped.length === 0;
}

/** Converts the plan for JSON and YAML output. */
export function planValue(plan: Plan) {
  return {
    equal: isEqual(plan) && plan.unreachable.length === 0,
    steps: plan.steps.map(stepValue),
    unreachable: plan.unreachable,
    ...(plan.down.length > 0 ? { down: plan.down } : {}),
    unlisted_services: plan.unlisted,
    access: plan.access,
    ...(plan.undoes?.length ? { undoes: plan.undoes } : {}),
  };
}

export function elapsedText(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`;
}
