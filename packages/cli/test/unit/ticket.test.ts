import { expect, test } from "vitest";
import { type Ticket, ticketFrom, ticketText } from "../../src/ticket/ticket.ts";

const ticket: Ticket = {
  expiresAt: 1_800_000_000_000,
  secret: Buffer.alloc(32, 251),
  licenseRoot: Buffer.alloc(32, 2).toString("base64url"),
  tlsFingerprint: "ab".repeat(32),
  clusterId: `clu_${"0".repeat(26)}`,
  addresses: ["10.0.0.1:8080", "[fd00::1]:8080"],
};
const text = ticketText(ticket);

test.each(["\n", "\r\n", " ", "\n> > ", "=\r\n", "\u200b", "\u00ad", " \\\n  "])(
  "a ticket is found in a mail whose lines end with %j",
  (end) => {
    const wrapped = text.replace(/.{72}/g, (line) => line + end);
    expect(ticketFrom(`Run this:\n\nsudo arctic join "${wrapped}" --name b\n\nRegards`)).toEqual(ticket);
  },
);

test("a ticket that lacks a line is refused", () => {
  expect(() => ticketFrom(text.slice(0, 72) + text.slice(144))).toThrow("incomplete");
});
