import { el } from "./dom.ts";
import type { Card } from "./packet.ts";
import type { PageView, Person } from "./view.ts";

/** A person's initial, name and short id. */
export function personElement({ name, shortId, peerId, isMe }: Person): HTMLElement {
  const avatar = el("span", { className: "avatar", ariaHidden: "true" }, name.slice(0, 1).toUpperCase());
  avatar.style.setProperty("--hue", String(hueOf(peerId)));
  const label = el("span", { className: "name" }, isMe ? `${name} (you)` : name);
  const words = el("span", { className: "words" }, label, el("code", {}, shortId));
  return el("span", { className: "person", title: peerId }, avatar, words);
}

/** The members, and the people that can be added. */
export function peopleElements(
  { members, strangers, isFounder }: PageView,
  onAdd: (card: Card) => void,
): HTMLElement[] {
  return [
    ...members.map(({ person, isLinked }) =>
      el(
        "li",
        { className: isLinked ? "chip linked" : "chip" },
        personElement(person),
        el("span", { className: "state" }, isLinked ? "linked" : "away"),
      ),
    ),
    ...strangers.map(({ person, card }) => {
      const button = el("button", { type: "button", className: "small", ariaLabel: `Add ${person.name}` }, "Add");
      button.onclick = () => {
        button.disabled = true;
        onAdd(card);
      };
      return el("li", { className: "chip stranger" }, personElement(person), ...(isFounder ? [button] : []));
    }),
  ];
}

/** Suggests the next step. Empty if everyone here is a member. */
export function peopleHint({ me, members, strangers, isFounder, joinFailure }: PageView): readonly (Node | string)[] {
  if (joinFailure !== undefined) return [joinFailure];
  if (strangers.length > 0 && !isFounder) return ["Only the person who added you can add others."];
  if (strangers.length > 0)
    return ["These people are not members yet. Compare the code with the one on their own page, then add them."];
  if (members.length > 0) return [];
  const other = me.name === "bob" ? "alice" : "bob";
  const link = el("a", { href: `/?name=${other}`, target: "_blank" }, `Open this page as ${other}`);
  return ["You are alone. ", link, " in another tab of this browser, then add them here."];
}

function hueOf(peerId: string): number {
  let hash = 0;
  for (const letter of peerId) hash = (hash * 31 + letter.charCodeAt(0)) % 360;
  return hash;
}
