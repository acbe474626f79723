import { type JsonObject, type KindDefinition, msFromRfc3339 } from "@arctic/core";

export const NOTE_KIND = "app.note";
/** In UTF-16 code units. Every note of this length fits into core's limit of 8 KiB for a record. */
export const NOTE_CHARS = 1000;

/** The body of a note. The record around it proves its author and the time of its last change. */
export interface NoteBody {
  readonly text: string;
  /** RFC 3339, UTC. Edits do not change it. Like the rest of the body, it is only the author's claim. */
  readonly created_at: string;
}

/**
 * The application's own kind of record. Core signs, checks, stores, replicates, renews and deletes notes without
 * reading them. It only asks whether an id and a body are valid.
 */
export const noteKind: KindDefinition = {
  name: NOTE_KIND,
  group: "others",
  retention: "window",
  isDeletable: true,
  limitPerOwner: 100,
  checkId: (id) => (/^[0-9a-f-]{36}$/.test(id) ? undefined : "a note's id is a UUID in lower case"),
  checkBody: complaintOfNote,
};

/** Returns typed text in its stored form: with uniform line endings and without surrounding white space. */
export function tidyText(typed: string): string {
  return typed.replaceAll("\r\n", "\n").trim();
}

function complaintOfNote({ text, created_at }: JsonObject): string | undefined {
  if (typeof text !== "string" || text.trim() === "") return "a note has a text";
  if (text.length > NOTE_CHARS) return `a note has at most ${NOTE_CHARS} characters`;
  if (typeof created_at !== "string" || msFromRfc3339(created_at) === undefined)
    return "a note says when it was created (RFC 3339, UTC)";
  return undefined;
}
