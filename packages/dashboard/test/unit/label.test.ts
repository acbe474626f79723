import { isDeviceLabel } from "@arctic/core/internal";
import { expect, test } from "vitest";
import { labelFrom } from "../../src/sign-in/label.ts";

test.each([
  ["  Work Laptop! ", "work-laptop"],
  ["Zoë’s großer Laptop", "zoes-grosser-laptop"],
  ["Łukasz İPHONE", "lukasz-iphone"],
  ["ＭａｃＢｏｏｋ　２", "macbook-2"],
  ["田中のiPad 📱", "ipad"],
  ["13", "13"],
  [`${"a".repeat(39)} b`, "a".repeat(39)],
])("a device named %j gets the label %s", (text, label) => {
  expect(labelFrom(text)).toBe(label);
  expect(isDeviceLabel(label)).toBe(true);
});

test.each(["", " - ", "📱", "Ноутбук", "Ноутбук 2"])("the page asks for another name than %j", (text) => {
  expect(labelFrom(text)).toBeUndefined();
});
