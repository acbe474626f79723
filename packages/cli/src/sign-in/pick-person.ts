import type { Client, Person } from "@arctic/client";
import { isPersonId, mapSelectors, personSelector, type Selectors, selectorsOf } from "@arctic/core/internal";
import * as Args from "@oclif/core/args";
import { EXIT, Failure } from "../host/failure.ts";
import { withName } from "../session/pick.ts";
import { oneLine } from "../view/table.ts";

export const personArg = Args.string({
  required: true,
  ignoreStdin: true,
  description: "The person's name, id, first digits of the id, or the name of one of the person's devices.",
});

/**
 * Returns the person whom the text stands for. Throws a Failure if there is none, or several. People may choose their names,
 * so a name never takes precedence over another person's id or device, and a whole id matches no name.
 */
export function pickPerson(people: readonly Person[], text: string): Person {
  const lower = text.trim().toLowerCase();
  const isMeant = ({ id, devices }: Person) => (lower.length >= 4 && id.startsWith(lower)) || devices.includes(lower);
  const named = isPersonId(lower) || lower === "" ? [] : people.filter((one) => withName([one], text).length > 0);
  const found = [...new Set([...people.filter(isMeant), ...named])];
  const [first, second] = found;
  if (first === undefined)
    throw new Failure(EXIT.general, "NOT_FOUND", `there is no person "${text}".`, {
      next: "See arctic people list. People appear there after their first sign-in.",
    });
  if (second === undefined) return first;
  throw new Failure(EXIT.general, "AMBIGUOUS", `"${text}" matches ${found.length} people. Use the id.`, {
    next: oneLine(found.map(({ id, name, devices }) => `${id} (${[name, ...devices].join(", ")})`).join("; ")),
    details: { candidates: found.map(({ id, name }) => ({ id, name })) },
  });
}

/** Replaces the e-mail addresses in a rule's flags with those people's selectors. Throws a Failure. */
export async function withPeopleSelected<T extends Selectors>(
  flags: T,
  connect: () => Promise<{ readonly client: Client }>,
): Promise<T> {
  const address = /[^\s,;]+@[^\s,;]+/g;
  if (selectorsOf(flags).join().search(address) < 0) return flags;
  const people = await (await connect()).client.allPeople();
  const selected = (text: string) => text.replace(address, (name) => personSelector(pickPerson(people, name)));
  return mapSelectors(flags, selected);
}
