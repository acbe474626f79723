import type { Plan, Step } from "./plan.ts";

/** One line for a step. */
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
  }
}

const REASON_TO_DELETE = {
  moved: "it moves to another source peer",
  pruned: "it is not in the file",
  repeated: "its source peer has two of that name, and the file has one",
};

export function planText(plan: Plan): string {
  const steps =
    plan.steps.length === 0
      ? ["Nothing to do: the cluster matches the file."]
      : plan.steps.map((step, index) => `${String(index + 1).padStart(3)}. ${stepText(step)}`);
  const away = plan.unreachable.map(({ peer, reason }) => `  !  ${peer} cannot be reached: ${reason}`);
  return [...steps, ...away].join("\n");
}

/** The plan for JSON and YAML output. */
export function planValue(plan: Plan) {
  return {
    equal: plan.steps.length === 0 && plan.unreachable.length === 0,
    steps: plan.steps.map((step) => ({ type: step.type, text: stepText(step) })),
    unreachable: plan.unreachable,
    unlisted_services: plan.unlisted,
  };
}
