import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { PageVisitor } from "@arctic/testkit/agents/page-visitor.ts";
import { freePort } from "@arctic/testkit/cli/agents.ts";
import { ACCOUNTS, PASSWORD, redirectOf, SECRET, serve, signingKeys } from "./real-provider.ts";

const ROOT = join(import.meta.dirname, "../../../var/debian/glewlwyd/usr");
export const GLEWLWYD = join(ROOT, "bin/glewlwyd");

const accountOf = (username: string, enabled: boolean) => ({
  username,
  enabled,
  email: `${username}@example.com`,
  password: PASSWORD,
  scope: ["openid", "g_profile"],
});

export async function startGlewlwyd(folder: string, page: string) {
  const port = await freePort();
  const base = `http://127.0.0.1:${port}`;
  const issuer = `${base}/api/oidc`;
  mkdirSync(`${folder}/empty`, { recursive: true });
  const database = new DatabaseSync(`${folder}/database`, { enableDoubleQuotedStringLiterals: true });
  database.exec(readFileSync(`${ROOT}/share/dbconfig-common/data/glewlwyd/install/sqlite3`, "utf8"));
  database.close();
  const settings = {
    port,
    bind_address: "127.0.0.1",
    external_url: base,
    api_prefix: "api",
    login_url: "login.html",
    log_mode: "console",
    admin_scope: "g_admin",
    profile_scope: "g_profile",
    hash_algorithm: "SHA512",
    user_middleware_module_path: `${folder}/empty`,
    user_module_path: `${ROOT}/lib/glewlwyd/user`,
    client_module_path: `${ROOT}/lib/glewlwyd/client`,
    user_auth_scheme_module_path: `${ROOT}/lib/glewlwyd/scheme`,
    plugin_module_path: `${ROOT}/lib/glewlwyd/plugin`,
  };
  const lines = Object.entries(settings).map(([name, value]) => `${name}=${JSON.stringify(value)}\n`);
  writeFileSync(`${folder}/conf`, `${lines.join("")}database={ type="sqlite3"; path="${folder}/database" }\n`);
  await serve(base, GLEWLWYD, [`--config-file=${folder}/conf`]);

  const call = async (visitor: PageVisitor, method: string, path: string, body: object = {}) => {
    const headers = { "content-type": "application/json" };
    const reply = await visitor.fetch(`${base}/api/${path}`, { method, headers, body: JSON.stringify(body) });
    if (!reply.ok) throw new Error(`${method} ${path}: ${reply.status} ${await reply.text()}`);
  };
  const admin = new PageVisitor({ url: base, origin: () => base });
  await call(admin, "POST", "auth", { username: "admin", password: "password" });
  await call(admin, "POST", "mod/plugin", {
    module: "oidc",
    name: "oidc",
    display_name: "oidc",
    parameters: pluginFor(issuer),
  });
  await call(admin, "POST", "client", {
    client_id: "arctic",
    enabled: true,
    confidential: true,
    client_secret: SECRET,
    password: SECRET,
    redirect_uri: [`${page}/callback`],
    scope: [],
    authorization_type: ["code", "refresh_token"],
    token_endpoint_auth_method: ["client_secret_basic"],
  });
  for (const name of ACCOUNTS) await call(admin, "POST", "user", accountOf(name, true));
  return {
    issuer,
    async authorize(visitor: PageVisitor, username: string) {
      await call(visitor, "POST", "auth", { username, password: PASSWORD });
      await call(visitor, "PUT", "auth/grant/arctic", { scope: "openid" });
      return redirectOf(visitor, `${await redirectOf(visitor, "login")}&g_continue`);
    },
    disable: (name: string) => call(admin, "PUT", `user/${name}`, accountOf(name, false)),
    delete: (name: string) => call(admin, "DELETE", `user/${name}`),
  };
}

function pluginFor(iss: string): object {
  const { privateKey: key, publicKey: cert } = signingKeys();
  return {
    iss,
    key,
    cert,
    "jwt-type": "rsa",
    "jwt-key-size": "256",
    "jwks-show": true,
    "code-duration": 600,
    "access-token-duration": 3600,
    "refresh-token-duration": 86_400,
    "refresh-token-rolling": true,
    "auth-type-code-enabled": true,
    "auth-type-refresh-enabled": true,
    "auth-type-id-token-enabled": true,
    "pkce-allowed": true,
    "subject-type": "public",
    "email-claim": "mandatory",
    "allowed-scope": ["openid"],
  };
}
