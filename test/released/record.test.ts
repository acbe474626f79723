import { expect, it } from "vitest";
// @ts-expect-error The scripts have no types.
import { errorsIn } from "../../scripts/released/programs.mjs";
// @ts-expect-error The scripts have no types.
import { recordFrom, textOfRecord, unlistedBreaks } from "../../scripts/released/record.mjs";

const RELEASED = {
  "@arctic/core": "",
  "@arctic/core: createId": "value",
  "arctic peers list": "",
  "arctic peers list: --all": "optional boolean",
  "PUT /v1/rules": "200",
  "PUT /v1/rules: request": "object required",
  "PUT /v1/rules: request.ports": "array optional",
  "PUT /v1/rules: request.ports[]": "string optional",
  "PUT /v1/rules: request.from": "string required",
};
const PROGRAM = 'import { createId, nobleCrypto } from "@arctic/core";\ncreateId(nobleCrypto);\n';

function namesFrom(traitsByName: Record<string, string | undefined>) {
  return Object.entries(traitsByName).flatMap(([name, traits]) =>
    traits === undefined ? [] : { name, traits: traits.split(" ").filter(Boolean), isShown: true },
  );
}

const hidden = { name: "@arctic/core: internal", traits: [], isShown: false };
const record = recordFrom(textOfRecord("0.8.0", [...namesFrom(RELEASED), hidden], new Map([["a.tsx", PROGRAM]])));

function breaksAfter(changes: Record<string, string | undefined>, changelog = ""): string[] {
  return unlistedBreaks(record, namesFrom({ ...RELEASED, ...changes }), [], changelog);
}

function listing(entry: string, version = "Unreleased"): string {
  return `# Changelog\n\n## ${version}\n\n### Breaking changes\n\n- ${entry}\n\n### Added\n\n- \`--all\`\n`;
}

it("accepts additions, relaxed requests, and the loss of a name that the manual does not show", () => {
  expect(
    breaksAfter({
      "PUT /v1/rules: request.from": "string array optional",
      "PUT /v1/rules: request.time": "object optional",
      "PUT /v1/rules: request.time.end": "string required",
    }),
  ).toEqual([]);
});

it.each([
  [{ "@arctic/core: createId": undefined }, "@arctic/core: createId is gone"],
  [{ "arctic peers list": undefined, "arctic peers list: --all": undefined }, "arctic peers list is gone"],
  [{ "arctic peers list: --all": "required boolean" }, "--all has changed, and was: optional"],
  [{ "arctic peers list: --why": "required option" }, "--why is new and required"],
  [{ "PUT /v1/rules: request.ports[]": "integer optional" }, "ports[] has changed, and was: string"],
  [{ "PUT /v1/rules: request.to": "string required" }, "To list it, name `PUT /v1/rules` and `to`"],
])("finds the one break in %j", (changes, message) => {
  expect(breaksAfter(changes)).toEqual([expect.stringContaining(message)]);
});

it("accepts a break only if one entry of a later version names its owner and its part", () => {
  const removal = { "arctic peers list: --all": undefined };
  const entry = "`arctic peers list` always lists all peers:\n  remove `--all`.";
  expect(breaksAfter(removal, listing(entry))).toEqual([]);
  expect(breaksAfter(removal, listing(entry, "0.8.0 - 2027-01-05"))).toHaveLength(1);
  expect(breaksAfter(removal, listing("`arctic peers list` is faster.\n- Remove `--all`."))).toHaveLength(1);
});

it("finds a recorded program that no longer compiles, unless the changelog names the function", () => {
  const errors = errorsIn(record.programs);
  const breaksWith = (entry: string) => unlistedBreaks(record, namesFrom(RELEASED), errors, listing(entry));
  expect(breaksWith("`@arctic/core` is smaller.")).toEqual([expect.stringContaining("a.tsx: createId(nobleCrypto);")]);
  expect(breaksWith("Pass the prefix and the time to `createId`.")).toEqual([]);
});
