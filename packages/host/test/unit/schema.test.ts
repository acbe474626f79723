import { type } from "arktype";
import * as v from "valibot";
import { describe, expect, it } from "vitest";
import * as z from "zod";
import { validate } from "../../src/base/schema.ts";

describe("a value", () => {
  it.each([
    ["zod", z.object({ name: z.string(), count: z.number().min(0) })],
    ["valibot", v.object({ name: v.string(), count: v.pipe(v.number(), v.minValue(0)) })],
    ["arktype", type({ name: "string", count: "number >= 0" })],
  ])("is validated by a schema of %s, which says where it is wrong", (_, schema) => {
    const drill = { name: "Drill", count: 2 };
    expect(validate(schema, drill)).toEqual({ value: drill });
    expect(validate(schema, { name: "Drill", count: -1 })).toEqual({ complaint: expect.stringContaining("count") });
  });
});

describe("a value of another member", () => {
  it("is refused if the schema throws", () => {
    const schema = z.string().refine((text) => new URL(text).protocol === "https:");
    expect(validate(schema, "https://example.com")).toEqual({ value: "https://example.com" });
    // zod returns a promise that rejects. Vitest fails the run if the rejection is unhandled.
    expect(validate(schema, "example")).toEqual({ complaint: expect.stringContaining("threw an error") });
    const throwing = { "~standard": { ...schema["~standard"], validate: () => JSON.parse("") } };
    expect(validate(throwing, "example")).toEqual({ complaint: expect.stringContaining("threw an error") });
  });

  it("is refused if the schema does not answer at once", () => {
    const schema = z.string().refine(async () => true);
    expect(validate(schema, "one")).toEqual({ complaint: expect.stringContaining("leave out its async checks") });
  });
});
