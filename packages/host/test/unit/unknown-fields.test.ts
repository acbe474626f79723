import * as v from "valibot";
import { describe, expect, it } from "vitest";
import * as z from "zod";
import { withUnknownFields } from "../../src/collections/unknown-fields.ts";

const task = z.object({ title: z.string(), note: z.string().optional() });
const steps = z.array(z.object({ id: z.number().optional(), text: z.string() }));

describe("a value that replaces a stored one", () => {
  it.each([
    ["keeps a new field", task, { title: "a", due: 1 }, { title: "b" }, { title: "b", due: 1 }],
    ["keeps it with valibot", v.object({ n: v.number() }), { n: 1, due: 1 }, { n: 2 }, { n: 2, due: 1 }],
    ["drops a known field", task, { title: "a", note: "x", due: 1 }, { title: "a" }, { title: "a", due: 1 }],
    [
      "keeps a nested field",
      z.object({ task }),
      { task: { title: "a", due: 1 } },
      { task: { title: "b" } },
      { task: { title: "b", due: 1 } },
    ],
    ["drops an entry of a record", z.record(z.string(), task), { a: { title: "a", due: 1 } }, {}, {}],
    [
      "keeps the new fields of a refused value",
      task,
      { title: 1, note: "x", due: 1 },
      { title: "a" },
      { title: "a", due: 1 },
    ],
    [
      "keeps the fields that a strict schema does not know",
      task.strict(),
      { title: "a", due: 1 },
      { title: "b" },
      { title: "b", due: 1 },
    ],
    [
      "drops a field that the schema renames",
      task.transform(({ note }) => ({ memo: note })),
      { title: "a", note: "x" },
      { title: "a" },
      { title: "a" },
    ],
    [
      "keeps a field beside a random default",
      z.object({ key: z.number().default(Math.random) }),
      { due: 1 },
      {},
      { due: 1 },
    ],
    [
      "follows moved and edited elements",
      steps,
      [
        { text: "a", due: 1 },
        { text: "b", due: 2 },
      ],
      [{ text: "b" }, { text: "A" }],
      [
        { text: "b", due: 2 },
        { text: "A", due: 1 },
      ],
    ],
    [
      "gives an element's field to no other",
      steps,
      [{ text: "a", due: 1 }, { text: "b" }],
      [{ text: "b" }],
      [{ text: "b" }],
    ],
    [
      "follows the ids of elements",
      steps,
      [{ id: 1, text: "a", due: 1 }],
      [
        { id: 2, text: "a" },
        { id: 1, text: "b" },
      ],
      [
        { id: 2, text: "a" },
        { id: 1, text: "b", due: 1 },
      ],
    ],
  ])("%s", (_, schema, stored, value, expected) => {
    expect(withUnknownFields(schema, stored, value)).toEqual(expected);
  });
});
