/** Runs docs/tasks/sign-in.md in Chromium, against a real provider, through to traffic over wg-quick. */
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { PAGE_REFUSALS } from "@arctic/client/internal";
import { missingBrowser } from "@arctic/testkit/base/browser.ts";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { missingForWorld, startChild } from "@arctic/testkit/hosts/world.ts";
import { CLIENT } from "@arctic/testkit/sign-in/identity-provider.ts";
import { afterAll, expect } from "vitest";
import { type Call, callsTo } from "../networks/sites.ts";
import type { Actions } from "./support/follow-page.ts";
import { testPages } from "./support/pages.ts";
import type { Sites } from "./support/sites.ts";
import { StaffBrowser } from "./support/staff-browser.ts";

const PAGE = "https://vpn.example.com:8443";
const PROXIED_PAGE = "https://b.example.com/vpn";
const HOSTS = "203.0.113.254 login.example.com\n203.0.113.1 vpn.example.com\n203.0.113.2 b.example.com";
const FORWARD_PAGE =
  "table ip nat { chain in { type nat hook prerouting priority dstnat; iifname wan0 tcp dport 443 dnat to 192.168.178.2; }; }";
const HAS_ACCESS = "Your access renews automatically.";

/** What the laptop tries. The page's rules give each to another group. */
const PROBES = {
  farSite: "curl -sm 2 http://192.168.2.10/",
  ownSite: "curl -sm 2 http://192.168.1.10/",
  engineering: "ping -c 2 -W 2 192.168.2.10",
  signingIn: "curl -sm 2 http://192.168.1.10:443/",
};

let provider: Call;
let browser: StaffBrowser;
/** The certificate of the provider and of both pages. Its key is in the same path, with `.key` appended. */
let certificate: string;

const ACTIONS: Actions = {
  "prepare the company": async (sites) => {
    certificate = `${(await must(sites, "internet", 'dirname "$(command -v arctic)"')).trim()}/example.crt`;
    const request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=example.com";
    const name = "-addext 'subjectAltName=DNS:*.example.com'";
    await must(sites, "internet", `openssl ${request} ${name} -out ${certificate} -keyout ${certificate}.key`);
    for (const machine of ["internet", "laptop", "site-a", "site-b"])
      await must(sites, machine, `echo '${HOSTS}' >>/etc/hosts`);
    for (const gateway of ["site-a", "site-b"])
      await must(sites, gateway, `echo NODE_EXTRA_CA_CERTS=${certificate} >/etc/default/arctic-agent`);
    await must(sites, "site-a", `cp ${certificate} /etc/arctic/vpn.crt; cp ${certificate}.key /etc/arctic/vpn.key`);
    await must(sites, "site-a", `echo ${CLIENT.secret} >secret.txt`);
    await must(sites, "client", "echo Hello >index.html; busybox httpd -p 80; busybox httpd -p 443");
    provider = await startProvider(sites);
    await setAccount("anna", ["Staff", "Engineering"]);
    await setAccount("ben", ["Staff"]);
    await setAccount("guest", ["Visitors"]);
    browser = await StaffBrowser.open(sites);
  },

  "anna enrols her laptop": async (sites) => {
    await browser.signIn(PAGE, "anna", HAS_ACCESS);
    await browser.sees("Signed in as anna@example.com");
    await addDevice("Ноутбук", "Type a name with the letters A to Z");
    await addDevice("Laptop", "Set up laptop");
    const { name, text } = await browser.download();
    await must(sites, "laptop", `umask 077; printf %s '${text}' >${name}`);
    await browser.sees("Its file is up to date.");
  },

  "others sign in, and ben replaces a file": async (sites) => {
    await browser.signIn(PAGE, "guest", PAGE_REFUSALS.no_group);
    await browser.signIn(PAGE, "ben", "Add your first device");
    await addDevice("Bén’s Phone", "Set up bens-phone");
    await browser.page.getByLabel("A phone or tablet").check();
    await browser.page.getByRole("img", { name: "The file as a QR code" }).waitFor();
    await browser.page.getByLabel("A computer").check();
    const first = await browser.download();
    await addDevice("bens phone", PAGE_REFUSALS.label_taken);

    await must(sites, "site-a", "arctic devices defaults --mtu 1200");
    await browser.page.reload();
    await browser.sees("Its file is outdated");
    await browser.press("New file for bens-phone");
    await browser.press("Replace the file");
    const second = await browser.download();
    expect(second.text).toContain("MTU = 1200");
    expect(second.text.match(/PrivateKey.*/)?.[0]).not.toBe(first.text.match(/PrivateKey.*/)?.[0]);
    await browser.sees("Its file is up to date.");
    await browser.page.getByRole("link", { name: "Use another account" }).click();
    await browser.page.getByLabel("Account").fill("guest");
    await browser.page.keyboard.press("Enter");
    await browser.sees("That sign-in was refused");
    await browser.press("Back to your devices");
    await browser.press("Sign out");
    await browser.sees("Sign in with your work account");
  },

  "anna leaves engineering": async (sites) => {
    await setAccount("anna", ["Staff"]);
    await reaches(sites, { engineering: false, farSite: true });
  },

  "the provider fails, and returns": async (sites) => {
    await provider("behaviour", { isDown: true });
    const status = async (): Promise<string> => (await sites.run("site-b", "arctic status --json")).output;
    await expect.poll(status).toContain("sign_in_provider_failed");
    await provider("behaviour", { isDown: false });
    await expect.poll(status).not.toContain("sign_in_provider_failed");
  },

  "the agent restarts": async (sites) => {
    await must(sites, "site-a", "systemctl restart arctic-agent");
    await awaitRenewals();
    await reaches(sites, { farSite: true, ownSite: true, signingIn: true });
  },

  // The probe to the gateway's own site passes no other gateway, whose running agent would also refuse it.
  "the lease ends while the agent is down": async (sites) => {
    await must(sites, "site-a", "systemctl stop arctic-agent");
    await reaches(sites, { ownSite: true });
    await reaches(sites, { ownSite: false, farSite: false });
    await must(sites, "site-a", "systemctl start arctic-agent");
    await reaches(sites, { ownSite: true, farSite: true });
  },

  "disable anna": () => setAccount("anna", ["Staff"], true),

  "anna is refused, and later signs in with the same file": async (sites) => {
    await reaches(sites, { ownSite: false, signingIn: true });
    await browser.signIn(PAGE, "anna", PAGE_REFUSALS.sign_in_denied);
    await setAccount("anna", ["Staff"]);
    await reaches(sites, { farSite: false });
    await browser.signIn(PAGE, "anna", HAS_ACCESS);
    await reaches(sites, { farSite: true });
  },

  "anna signs in despite the block": async (sites) => {
    await reaches(sites, { ownSite: false, signingIn: false });
    await browser.signIn(PAGE, "anna", PAGE_REFUSALS.blocked);
  },

  "put site-b behind the reverse proxy": async (sites) => {
    const manual = readFileSync(new URL("../../../docs/tasks/sign-in.md", import.meta.url), "utf8");
    const configuration = /^```haproxy\n([^`]+)/m.exec(manual)?.[1];
    const script = `set -e; mkdir -p /etc/haproxy; cat ${certificate} ${certificate}.key >/etc/haproxy/b.example.com.pem
      echo '${configuration}' >haproxy.cfg; haproxy -D -n 100 -f haproxy.cfg
      printf 'ARCTIC_SIGN_IN_BEHIND_PROXY=on\\nARCTIC_SIGN_IN_HOST=127.0.0.1\\n' >>/etc/default/arctic-agent
      systemctl restart arctic-agent`;
    await must(sites, "site-b", script);
    await must(sites, "site-b", `echo ${CLIENT.secret} >secret.txt`);
    await must(sites, "site-b-nat", `nft '${FORWARD_PAGE}'`);
    const status = async (): Promise<string> => (await sites.run("site-a", "arctic status --peer site-b")).output;
    await expect.poll(status).toContain("as seen from site-b");
  },

  "ben uses the page of site-b": async (sites) => {
    await expect.poll(async () => (await sites.run("laptop", `curl -skfm 2 ${PROXIED_PAGE}/`)).code).toBe(0);
    await browser.signIn(PROXIED_PAGE, "ben", `Manage it at ${PAGE}`);
    await addDevice("tablet", "Set up tablet");
    expect((await browser.download()).text).toContain("Endpoint = 203.0.113.2:");
    await browser.sees("2 of 3 devices");
    await browser.press("Delete tablet");
    await browser.press("Delete");
    await browser.sees("1 of 3 devices");
    await browser.expectNoLeaks();
  },
};

async function must(sites: Sites, machine: string, line: string): Promise<string> {
  const { code, output } = await sites.run(machine, line);
  if (code !== 0) throw new Error(`${machine} # ${line}\nexited with ${code}:\n${output}`);
  return output;
}

/** The provider ends with its machine. */
async function startProvider(sites: Sites): Promise<Call> {
  const options = {
    host: "login.example.com",
    port: 8443,
    redirectUris: [`${PAGE}/callback`, `${PROXIED_PAGE}/callback`],
    tls: { cert: readFileSync(certificate, "utf8"), key: readFileSync(`${certificate}.key`, "utf8") },
  };
  const program = fileURLToPath(new URL("./support/provider.ts", import.meta.url));
  return callsTo(startChild(await sites.programOn("internet", process.execPath), [program, JSON.stringify(options)]));
}

function setAccount(subject: string, groups: readonly string[], isDisabled = false): Promise<unknown> {
  return provider("account", { subject, groups, isDisabled });
}

/** Waits until the provider has redeemed another refresh token. */
async function awaitRenewals(): Promise<void> {
  const count = async (): Promise<number> => (await provider<{ renewals: number }>("state")).renewals;
  const before = await count();
  await expect.poll(count).toBeGreaterThan(before);
}

async function addDevice(name: string, expected: string): Promise<void> {
  await browser.page.getByLabel("Name of the device").fill(name);
  await browser.page.keyboard.press("Enter");
  await browser.sees(expected);
}

/** Waits until these probes have these results together. */
async function reaches(sites: Sites, expected: Partial<Record<keyof typeof PROBES, boolean>>): Promise<void> {
  const names = Object.keys(expected) as (keyof typeof PROBES)[];
  const probe = async (name: keyof typeof PROBES) => [name, (await sites.run("laptop", PROBES[name])).code === 0];
  const results = async (): Promise<object> => Object.fromEntries(await Promise.all(names.map(probe)));
  await expect.poll(results, { interval: 500 }).toEqual(expected);
}

function missingPrograms(): string | undefined {
  const isInstalled = spawnSync("sh", ["-c", "command -v haproxy && command -v openssl"]).status === 0;
  return isInstalled ? missingBrowser() : "no haproxy or no openssl";
}

describeUnlessMissing((await missingForWorld()) ?? missingPrograms(), "the manual's page on sign-in", () => {
  testPages(
    [
      ["connect-two-sites", "exit codes"],
      ["sign-in", "output"],
    ],
    ACTIONS,
    "nat",
  );
  afterAll(() => browser?.close());
});
