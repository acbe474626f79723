/** The steps by which a rollback, or the replacement of a host, changes the configuration. Pure. */
import type { Peer } from "../api/schema/peer.ts";
import type { Subject } from "./configuration.ts";
import { differencesOf, type Settings, settingsText } from "./describe.ts";

/** Creates a subject if there is no `present` one, and deletes it if nothing is `wanted`. */
export interface Step {
  readonly type: string;
  readonly present?: Subject | undefined;
  readonly wanted?: Settings | undefined;
}

export interface Plan {
  readonly steps: readonly Step[];
  /** What the steps leave out, and why. */
  readonly notes: readonly string[];
}

/** Rules name networks, and a peer that becomes internal takes no further requests. */
const ORDER = [
  ...["delete rule", "delete device", "delete network", "delete service"],
  ...["change network", "create network", "change device", "create device", "change rule", "create rule"],
  ...["change service", "create service", "change peer"],
];

/** The steps that change something, in an order that the agents accept. */
export function inOrder(steps: readonly Step[]): Step[] {
  const deleted = steps
    .filter((step) => kindOf(step) === "delete network")
    .map(({ present }) => present?.settings.name);
  const namesDeleted = ({ settings }: Subject) =>
    [settings.from, settings.to].flat().some((name) => deleted.includes(name));
  return steps
    .filter(({ present, wanted }) =>
      present && wanted ? differencesOf(present.settings, wanted, String).length > 0 : (present ?? wanted),
    )
    .flatMap((step) => {
      const { type, present, wanted } = step;
      const isInTheWay = type === "rule" && present && wanted && namesDeleted(present);
      return isInTheWay
        ? [
            { type, present },
            { type, wanted },
          ]
        : step;
    })
    .sort((a, b) => ORDER.indexOf(kindOf(a)) - ORDER.indexOf(kindOf(b)));
}

function kindOf({ type, present, wanted }: Step): string {
  return `${present === undefined ? "create" : wanted === undefined ? "delete" : "change"} ${type}`;
}

/** One line for a step, with what it changes. */
export function stepText(step: Step, peers: readonly Peer[]): string {
  const nameOf = (text: string) => peers.find(({ id }) => id === text)?.name || text;
  const [before, after] = [step.present?.settings, step.wanted];
  const details = before && after ? differencesOf(before, after, nameOf) : settingsText(before ?? after ?? {}, nameOf);
  return `${kindOf(step)} ${(before ?? after)?.name}: ${details.join(", ")}`;
}

/** The API's name for the subject of a step, and the body of its request. A deletion has none. */
export function requestOf({ type, present, wanted }: Step): {
  readonly id: string;
  readonly body: Settings | undefined;
} {
  const { name, ...rest } = wanted ?? {};
  const hasId = type === "peer" || type === "service";
  const id = String((hasId ? present?.id : present?.settings.name) ?? name);
  if (wanted === undefined) return { id, body: undefined };
  if (!hasId) return { id, body: name === id ? rest : wanted };
  if (present === undefined) return { id, body: wanted };
  const { role, ...changed } = changedFields(present.settings, wanted);
  return { id, body: role === undefined ? changed : { ...changed, entry: { role } } };
}

/** A field that is no longer wanted becomes `null`. */
function changedFields(present: Settings, wanted: Settings): Settings {
  const fields = Object.keys({ ...present, ...wanted });
  const changed = fields.filter((field) => JSON.stringify(present[field]) !== JSON.stringify(wanted[field]));
  return Object.fromEntries(changed.map((field) => [field, wanted[field] ?? null]));
}
