import { expect, it } from "vitest";
import { identityFromText, textFromIdentity } from "../../../src/host.ts";
import { createIdentity, nobleCrypto } from "../../../src/index.ts";

const identity = createIdentity(nobleCrypto, Date.UTC(2030, 0));
const text = textFromIdentity(identity);

it("loads a saved identity, even from a file that an editor has saved", () => {
  for (const saved of [text, `\uFEFF${text}\r\n`]) expect(identityFromText(nobleCrypto, saved)).toEqual(identity);
});

it("refuses a text that is cut off, or that has another identity's key", () => {
  const mixed = textFromIdentity({ ...identity, secretKey: nobleCrypto.randomBytes(32) });
  for (const saved of ["", text.slice(0, -1), mixed, JSON.stringify(identity)])
    expect(() => identityFromText(nobleCrypto, saved)).toThrow("damaged or incomplete");
});
