import { proofOf, type Ticket, ticketText } from "@arctic/client/portable";
import { expect, test } from "vitest";
import { ticketFrom } from "../../src/ticket/ticket.ts";

const ticket: Ticket = {
  expiresAt: 1_800_000_000_000,
  secret: new Uint8Array(32).fill(251),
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

test("a ticket and its proof have the bytes that 0.2 gave them", () => {
  expect(text).toBe(
    "arctic1:a0nSAPv7-_v7-_v7-_v7-_v7-_v7-_v7-_v7-_v7-_v7-_v7AgICAgICAgICAgICAgICAgICAgICAgICAgICAgICAgKrq6urq6urq6urq6urq6urq6urq6urq6urq6urq6urqzAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwLDEwLjAuMC4xOjgwODAsW2ZkMDA6OjFdOjgwODAAauzP",
  );
  expect(Buffer.from(proofOf(ticket.secret)).toString("hex")).toBe(
    "4ee7ee231036218866221f3c3ebbea766d4e9b31ec96b897231fb7396032d05f",
  );
});
