import { OPERATIONS } from "@arctic/client/schema";
import { describe, expect, it } from "vitest";
import { routeOf } from "../../../src/api/pipeline/router.ts";

describe("the route of a request", () => {
  it("is that of its row, for every row of the table", () => {
    for (const [name, { method, path }] of Object.entries(OPERATIONS)) {
      const asked = path.replace(/\{(\w+)\}/g, "the-$1");
      const params = Object.fromEntries([...path.matchAll(/\{(\w+)\}/g)].map(([, param]) => [param, `the-${param}`]));
      expect(routeOf(method, asked), `${method} ${asked}`).toMatchObject({ name, params });
    }
  });

  it("prefers a literal segment to a parameter", () => {
    expect(routeOf("DELETE", "/v1/peers/self")?.name).toBe("removeSelf");
    expect(routeOf("DELETE", "/v1/peers/selfish")?.name).toBe("deletePeer");
  });

  it.each([
    ["GET", "/v1/peers/"],
    ["GET", "/v1/peers/a/b"],
    ["GET", "v1/peers"],
    ["GET", "//v1/peers"],
    ["GET", "http://127.0.0.1/v1/peers"],
    ["PATCH", "/v1/peers"],
    ["get", "/v1/peers"],
    ["GET", "/v1/../v1/peers"],
    ["GET", "/V1/peers"],
    ["GET", "/__proto__"],
    ["", ""],
  ])("is none for %s %s", (method, path) => {
    expect(routeOf(method, path)).toBeUndefined();
  });

  it("has its parameters decoded, or unchanged if decoding fails", () => {
    expect(routeOf("GET", "/v1/peers/a%2Fb%20c")?.params).toEqual({ peer_id: "a/b c" });
    expect(routeOf("GET", "/v1/peers/%zz")?.params).toEqual({ peer_id: "%zz" });
  });
});
