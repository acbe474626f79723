import { createClient } from "@arctic/client";
import { OPERATIONS } from "@arctic/client/schema";
import { describe, expect, it } from "vitest";

describe("the typed client", () => {
  const client = createClient({ endpoints: ["http://127.0.0.1:1"] });

  it("has a method for every route", () => {
    const methods = Object.keys(client);
    const missing = Object.keys(OPERATIONS).filter((name) => name !== "getEvents" && !methods.includes(name));
    expect(missing).toEqual([]);
    expect(methods).toContain("events");
  });

  it("refuses an invalid agent address, and plain HTTP to another host", () => {
    const create = (endpoint: string) => () => createClient({ endpoints: [endpoint] });
    for (const bad of ["ftp://host:1", "https://user:word@host:1", "https://host:1/v1", "https://"])
      expect(create(bad)).toThrow(TypeError);
    expect(create("http://192.0.2.1:8080")).toThrow(/plain HTTP/);
    expect(() => createClient({ endpoints: [] })).toThrow(/at least one/);
  });

  it("names a malformed client id", () => {
    const auth = { type: "credentials", clientId: "cli_x", clientSecret: "s" } as const;
    expect(() => createClient({ endpoints: ["https://127.0.0.1:1"], auth })).toThrow(/"cli_x" is not a client id/);
  });

  it("sends no secret to a TLS server that it cannot authenticate", async () => {
    const blind = createClient({
      endpoints: ["https://127.0.0.1:1"],
      auth: { type: "credentials", clientId: "cli_01KB0000000000000000000000", clientSecret: "s" },
    });
    await expect(blind.allPeers()).rejects.toMatchObject({ wasSent: false, message: /no fingerprint or CA/ });
  });
});
