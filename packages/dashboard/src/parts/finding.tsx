import type { Overview } from "@arctic/client";
import { adviceIn, remedySteps, type Words } from "@arctic/core/faults";
import { Folded } from "./folded.tsx";

/** Shows a problem or a hop, with its commands ready for copying. */
export function Finding({ of }: { readonly of: Words }) {
  const { summary, remedies } = adviceIn(of);
  return (
    <div class="finding">
      <span>{summary}</span>
      {remedySteps(remedies).map(({ heading, commands }) => (
        <div key={heading}>
          {heading}:<pre>{commands.join("\n")}</pre>
        </div>
      ))}
    </div>
  );
}

type Problem = Overview["problems"][number];

/** Shows the first problems of each severity, each with a link to its subject. */
export function Problems({ problems }: { readonly problems: readonly Problem[] }) {
  const item = (problem: Problem) => {
    const { name, page } = placeOf(problem);
    return (
      <li key={`${problem.subject.id} ${problem.text}`} class={problem.severity}>
        <a href={page}>{name}</a>
        <Finding of={problem} />
      </li>
    );
  };
  return [...Map.groupBy(problems, ({ severity }) => severity)].map(([severity, alike]) => (
    <Folded key={severity} items={alike}>
      {(some) => <ul class="problems">{some.map(item)}</ul>}
    </Folded>
  ));
}

const PAGE_BY_TYPE: Readonly<Record<string, (id: string) => string>> = {
  peer: (id) => `#/peers/${id}`,
  service: (id) => `#/services/${id}`,
  approval: (id) => `#/services/${id}`,
  device: (name) => `#/devices/show/${name}`,
  network: (name) => `#/access/show/${name}`,
  rule: (name) => `#/access/rule/${name}`,
  server: () => "#/names",
  domain: () => "#/names",
};

/** A problem of the cluster may concern one item, which it names as `TYPE:NAME`. */
function placeOf({ code, subject, facts }: Problem): { name: string; page: string } {
  const item = code === "edit_conflict" ? (facts.subject ?? "") : subject.id;
  const [type = "", id = ""] = subject.type === "cluster" ? item.split(":") : [subject.type, subject.id];
  return {
    name: subject.name || id || "cluster",
    page: PAGE_BY_TYPE[type]?.(id) ?? (code === "edit_conflict" ? "#/history" : "#/peers"),
  };
}
