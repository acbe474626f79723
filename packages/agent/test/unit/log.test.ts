import { describe, expect, it } from "vitest";
import { createLog, type LogOptions } from "../../src/base/host/log.ts";

/** Secrets that are well-formed but clearly fake. */
const SECRET = `sec_${"notARealSecret".repeat(4)}`;
const TOKEN = `eyJ${"notARealToken".repeat(3)}.eyJ${"notARealToken".repeat(3)}.${"notASignature".repeat(4)}`;

describe.each<LogOptions["format"]>(["json", "text"])("a log line as %s", (format) => {
  const lines: string[] = [];
  const log = createLog({ format, level: "debug", write: (line) => lines.push(line) });
  const lineOf = (event: string, fields: Readonly<Record<string, unknown>>) => {
    log.info(event, fields);
    return lines.at(-1) ?? "";
  };

  it("shows no client secret and no token, in any part of a line", () => {
    for (const value of [SECRET, TOKEN, SECRET.slice(0, 30), TOKEN.slice(0, 60), [SECRET], { deep: { er: TOKEN } }]) {
      const line = lineOf("api.failed", { reason: `it said ${JSON.stringify(value)} and more`, value });
      expect(line).toContain("api.failed");
      expect(line).toContain("and more");
      expect(line).not.toMatch(/notAReal/);
    }
    expect(lineOf(`a.${SECRET}`, {})).not.toMatch(/notAReal/);
  });

  it("hides a field whose name marks it as secret", () => {
    const plain = "a word that looks like nothing";
    for (const name of [
      "client_secret",
      "access_token",
      "authorization",
      "token",
      "secret",
      "secret_key",
      "private_key",
    ])
      for (const fields of [{ [name]: plain }, { request: { [name]: plain } }]) {
        const line = lineOf("x", fields);
        expect(line).toContain("[hidden]");
        expect(line).not.toContain(plain);
      }
  });

  it("stays JSON if a secret follows a character that JSON escapes", () => {
    const line = lineOf("x", { reason: "\u001eyJaaaaaaaa.aaaaaaaa" });
    expect(format === "json" ? JSON.parse(line).reason : JSON.parse(line.split("reason=")[1] ?? "")).toContain(
      "\u001eyJaaaaaaaa.aaaaaaaa",
    );
  });

  it("is one line, whatever is in it", () => {
    const line = lineOf("peer.named", { name: "one\nERROR two\r\nthree" });
    expect(line.endsWith("\n")).toBe(true);
    expect(line.slice(0, -1)).not.toMatch(/[\r\n]/);
  });
});
