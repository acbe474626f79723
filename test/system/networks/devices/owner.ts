/** The person who enrols the phone, in the set-ups that have one. The provider runs on the phone's gateway. */
import { fileURLToPath } from "node:url";
import { PUBLIC_CLIENT_ID } from "@arctic/testkit/sign-in/identity-provider.ts";
import type { Cluster } from "../cluster.ts";
import type { Gateway } from "../model/layout.ts";
import { STAFF } from "../model/state.ts";
import { callsTo, type Sites } from "../sites.ts";

/** The ways in which an enrolled device loses access. Each must look like the deletion of a device. */
export type Lockout = "deleted" | "blocked" | "account disabled";

export interface Owner {
  /** The name that Arctic gives the phone. */
  readonly phoneName: string;
  /** Gives the phone access. Returns its file. */
  signIn(): Promise<string>;
  /** Whether the phone still has its tunnel, but its owner has no lease. */
  hasLapsed(): boolean;
  lockOut(how: Lockout, run: (line: string) => Promise<unknown>): Promise<void>;
}

export const AGENT_SETTINGS = ["ARCTIC_SIGN_IN_BEHIND_PROXY=on", "ARCTIC_SIGN_IN_HOST=127.0.0.1"];

const PERSON = fileURLToPath(new URL("../../../../testkit/src/sign-in/person.ts", import.meta.url));
const PAGE_URL = "http://127.0.0.1:8443";
/** The gateway picks one of this range's two addresses at random. The layout needs the second. */
const RANGE = "10.213.2.8/30";
const ADDRESS = "10.213.2.10";

export async function ownerAt(sites: Sites, cluster: Cluster, gateway: Gateway): Promise<Owner> {
  const person = callsTo(sites.start(gateway, process.execPath, "--conditions=arctic-source", PERSON, PAGE_URL));
  const client = `--issuer ${await person("issuer")} --client-id ${PUBLIC_CLIENT_ID} --public-client`;
  const terms = `--group ${STAFF}=* --range ${RANGE} --lasts 60s`;
  await cluster.arctic(`sign-in setup ${client} --peer ${gateway} --page-url ${PAGE_URL} ${terms}`);
  const phoneName = await person<string>("deviceName", "phone");
  let lockout: Lockout = "deleted";
  let hasLapsed = false;
  let file = "";
  return {
    phoneName,
    hasLapsed: () => hasLapsed,
    signIn: async () => {
      hasLapsed = false;
      if (lockout === "blocked") await cluster.arctic(`people unblock ${phoneName}`);
      await person("signIn");
      if (lockout === "deleted") file = await person("enrol", "phone", ADDRESS);
      return file;
    },
    lockOut: async (how, run) => {
      lockout = how;
      hasLapsed = how === "account disabled";
      if (how === "deleted") await run(`devices delete ${phoneName} --yes`);
      else if (how === "blocked") await run(`people block ${phoneName}`);
      else {
        // A restart of the agent ends the session, in which the person sees the end of the lease.
        await person("signIn");
        await person("disable");
      }
    },
  };
}
