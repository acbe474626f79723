import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import type { PageVisitor } from "@arctic/testkit/agents/page-visitor.ts";
import { freePort } from "@arctic/testkit/cli/agents.ts";
import { ACCOUNTS, PASSWORD, redirectOf, SECRET, serve, signingKeys } from "./real-provider.ts";

export const TEMPLATES = "/usr/share/lemonldap-ng/portal/templates";

/** The portal signs ID tokens with the client's secret, which is its default. */
export async function startLemonLdap(folder: string, page: string) {
  const port = await freePort();
  const issuer = `http://127.0.0.1:${port}`;
  for (const name of ["conf", "sessions", "locks"]) mkdirSync(`${folder}/${name}`, { recursive: true });
  const sql = (text: string) => {
    const database = new DatabaseSync(`${folder}/accounts`, { timeout: 10_000 });
    database.exec(text);
    database.close();
  };
  const rows = ACCOUNTS.map((name) => `('${name}', '${PASSWORD}', '${name}@example.com', 'Staff')`);
  sql(`CREATE TABLE users (uid, password, mail, teams); INSERT INTO users VALUES ${rows}`);
  const sections = [
    "[all]\nlogger=Lemonldap::NG::Common::Logger::Std",
    `[configuration]\ntype=File\ndirName=${folder}/conf`,
    `[portal]\nstaticPrefix=/static\ntemplateDir=${TEMPLATES}\nlanguages=en\n`,
  ];
  writeFileSync(`${folder}/ini`, sections.join("\n"));
  writeFileSync(`${folder}/conf/lmConf-1.json`, JSON.stringify(configurationOf(folder, issuer, page)));
  const portal = "Lemonldap::NG::Portal::Main";
  const args = ["-E", "deployment", "--listen", `127.0.0.1:${port}`, `-M${portal}`, "-e", `${portal}->run({})`];
  await serve(issuer, "plackup", args, { LLNG_DEFAULTCONFFILE: `${folder}/ini` });
  return {
    issuer,
    sql,
    async authorize(visitor: PageVisitor, user: string) {
      await (
        await visitor.fetch(issuer, { method: "POST", body: new URLSearchParams({ user, password: PASSWORD }) })
      ).text();
      return redirectOf(visitor, await redirectOf(visitor, "login"));
    },
    deleteSessionsOf(name: string) {
      const paths = readdirSync(`${folder}/sessions`).map((file) => `${folder}/sessions/${file}`);
      for (const path of paths) if (readFileSync(path, "utf8").includes(`${name}@example.com`)) rmSync(path);
    },
  };
}

function configurationOf(folder: string, issuer: string, page: string): object {
  const { privateKey, publicKey } = signingKeys();
  const storage = {
    Directory: `${folder}/sessions`,
    LockDirectory: `${folder}/locks`,
    generateModule: "Lemonldap::NG::Common::Apache::Session::Generate::SHA256",
  };
  const client = {
    ClientID: "arctic",
    ClientSecret: SECRET,
    RedirectUris: `${page}/callback`,
    IDTokenSignAlg: "HS512",
    BypassConsent: 1,
    AllowOffline: 1,
  };
  return {
    cfgNum: 1,
    cfgDate: 1,
    portal: `${issuer}/`,
    domain: "127.0.0.1",
    key: SECRET,
    requireToken: 0,
    whatToTrace: "uid",
    locationRules: {},
    exportedHeaders: {},
    exportedVars: {},
    macros: {},
    groups: {},
    localSessionStorage: "",
    globalStorage: "Apache::Session::File",
    globalStorageOptions: storage,
    persistentStorage: "Apache::Session::File",
    persistentStorageOptions: storage,
    authentication: "DBI",
    userDB: "Same",
    passwordDB: "Null",
    registerDB: "Null",
    dbiAuthChain: `dbi:SQLite:dbname=${folder}/accounts`,
    dbiAuthUser: "",
    dbiAuthPassword: "",
    dbiAuthTable: "users",
    dbiAuthLoginCol: "uid",
    dbiAuthPasswordCol: "password",
    dbiAuthPasswordHash: "",
    dbiExportedVars: { uid: "uid", mail: "mail", teams: "teams" },
    issuerDBOpenIDConnectActivation: 1,
    oidcServiceMetaDataIssuer: issuer,
    oidcServicePrivateKeySig: privateKey,
    oidcServicePublicKeySig: publicKey,
    oidcServiceKeyIdSig: "1",
    oidcServiceIgnoreScopeForClaims: 1,
    oidcRPMetaDataExportedVars: { arctic: { email: "mail", groups: "teams" } },
    oidcRPMetaDataOptions: {
      arctic: Object.fromEntries(
        Object.entries(client).map(([name, value]) => [`oidcRPMetaDataOptions${name}`, value]),
      ),
    },
  };
}
