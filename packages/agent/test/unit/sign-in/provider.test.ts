import { expect, it } from "vitest";
import { authorizationParameters, identityFrom } from "../../../src/sign-in/provider/claims.ts";
import { withoutSecrets } from "../../../src/sign-in/provider/failure.ts";
import { isProtected } from "../../../src/sign-in/provider/request.ts";

it.each([
  ["https://sso.example.com/realms/corp", { scope: "openid offline_access", prompt: "consent" }],
  ["https://login.microsoftonline.com/tenant/v2.0", { scope: "openid offline_access" }],
  ["https://accounts.google.com", { scope: "openid", access_type: "offline", prompt: "consent" }],
])("asks %s for a refresh token", (issuer, parameters) => {
  expect(authorizationParameters({ issuer, scopes: ["offline_access"] })).toEqual(parameters);
});

it("identifies a person by the subject, and makes the name safe to display", () => {
  const delegation = { issuer: "https://example.com", groups: [{ group: "staff" }] };
  const first = identityFrom(delegation, { sub: "1", name: `\u001b[2JZoë${"😀".repeat(60)}` });
  expect(first.name).toBe(`[2JZoë${"😀".repeat(46)}`);
  expect(identityFrom(delegation, { sub: "1", email: "new@example.com" }).id).toBe(first.id);
  expect(identityFrom(delegation, { sub: "2", email: "new@example.com" }).id).not.toBe(first.id);
});

it.each([
  [true, "anna@example.com", ["books"]],
  [undefined, "anna@example.com", ["books"]],
  [false, "anna@example.com (unverified)", []],
  ["false", "anna@example.com (unverified)", []],
])("an address with email_verified %j gives the name %s", (email_verified, name, groups) => {
  const delegation = {
    issuer: "https://example.com",
    groups: [{ group: "books", claim: "email", value: "anna@example.com" }],
  };
  expect(identityFrom(delegation, { sub: "1", email: "anna@example.com", email_verified })).toMatchObject({
    name,
    groups,
  });
});

it("hides the secrets that a provider quotes", () => {
  const quoted = `Invalid secret s3cr3t for the token ${"a1".repeat(20)}`;
  expect(withoutSecrets(quoted, ["s3cr3t", undefined])).toBe("Invalid secret [hidden] for the token [hidden]");
});

it("allows plain HTTP only on loopback", () => {
  const allowed = ["https://example.com", "http://localhost:8080", "http://127.0.0.1", "http://[::1]"];
  const refused = ["http://example.com", "http://127.0.0.1.example.com", "http://192.0.2.1"];
  expect([...allowed, ...refused].filter((url) => isProtected(new URL(url)))).toEqual(allowed);
});

it.each([
  [
    "resource_access.vpn.example.com.roles",
    { resource_access: { "vpn.example.com": { roles: ["Staff"] } } },
    ["staff"],
  ],
  ["https://example.com/app.roles", { "https://example.com/app": { roles: "Staff" } }, ["staff"]],
  ["roles", { roles: { Staff: false } }, []],
])("reads the claim %s of %j", (claim, claims, groups) => {
  const delegation = { issuer: "https://example.com", groups: [{ group: "staff", claim, value: "Staff" }] };
  expect(identityFrom(delegation, { sub: "1", ...claims }).groups).toEqual(groups);
});
