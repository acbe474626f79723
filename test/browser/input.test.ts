/**
 * Sends one table of inputs through flags, compose files, the API and the dashboard. All four must store the same
 * value.
 */
import { writeFileSync } from "node:fs";
import type { DeviceInput, RuleInput } from "@arctic/client";
import { createDeviceKeys } from "@arctic/client/internal";
import { describeInBrowser, launchBrowser } from "@arctic/testkit/base/browser.ts";
import { personWith } from "@arctic/testkit/cli/arctic.ts";
import { type Office, startOffice } from "@arctic/testkit/cli/office.ts";
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, expect, it } from "vitest";

type Field = "ports" | "expires_at";

/** The expected stored value, or a pattern that matches the error. */
const INPUTS: readonly (readonly [Field, string, string[] | string | undefined | RegExp])[] = [
  ["ports", "tcp/80,443", ["tcp/80", "tcp/443"]],
  ["ports", "HTTPS, ssh, ping, dns, tcp/443", ["tcp/443", "tcp/22", "icmp", "udp/53", "tcp/53"]],
  ["ports", "80,443/tcp, udp:5000 - 5100", ["tcp/80", "tcp/443", "udp/5000-5100"]],
  ["ports", "all", undefined],
  ["ports", "443", /can mean tcp\/443 or udp\/443/],
  ["ports", "all, ssh", /combines all with other ports/],
  ["expires_at", "2099-03-31", "2099-03-31T23:59:59.999Z"],
  ["expires_at", "2099-03-01 09:00+01:00", "2099-03-01T08:00:00.000Z"],
  ["expires_at", "Never", undefined],
  ["expires_at", "01/02/2099", /write the year first/],
];

const RULE = { from: ["all"], to: ["lab"], ports: ["tcp/9"] };

describeInBrowser("input as people type it", () => {
  let office: Office;
  let browser: Browser;
  let page: Page;
  let device: DeviceInput;
  const { arctic } = personWith(() => ({ TZ: "UTC", ARCTIC_CONFIG: office.at("founder.yaml") }));

  beforeAll(async () => {
    [office, browser] = await Promise.all([startOffice(1), launchBrowser()]);
    const { peer_id } = office.cluster.at(0).made;
    device = { peer_id, public_key: createDeviceKeys().public_key, expires_at: "2098-01-01T00:00:00Z" };
    await office.client.putNetwork("lab", { cidr: "10.2.0.0/24", peer_ids: [peer_id] });
    const context = await browser.newContext({ ignoreHTTPSErrors: true, timezoneId: "UTC" });
    context.setDefaultTimeout(60_000);
    page = await context.newPage();
    await page.goto((await office.client.createDashboardLink(false)).url);
    await page.getByRole("link", { name: "Devices" }).first().waitFor();
  });
  afterAll(async () => {
    await browser?.close();
    await office?.remove();
  });

  const put = (field: Field, fields: object = {}) =>
    field === "ports"
      ? office.clientFor("access update").putRule("web", { ...RULE, ...fields } as RuleInput)
      : office.clientFor("devices update").putDevice("phone", { ...device, ...fields });
  const stored = async (field: Field) =>
    field === "ports"
      ? (await office.client.allRules())[0]?.ports
      : (await office.client.getDevice("phone")).expires_at;
  const run = async (...args: string[]) => {
    const { code, stdout, stderr } = await arctic(...args);
    if (code !== 0) throw new Error(stderr + stdout);
  };

  /** The ways to enter a value. Each function throws an error with the refusal's text if the value is refused. */
  const entrances: Record<string, (field: Field, text: string) => Promise<unknown>> = {
    flag: (field, text) =>
      field === "ports"
        ? run("access", "update", "web", "--ports", text)
        : run("devices", "update", "phone", "--expires", text),

    api: (field, text) => put(field, { [field]: text }),

    async compose(field, text) {
      const entry =
        field === "ports"
          ? `access: [{ name: web, from: all, to: lab, ports: [${text}] }]`
          : `devices: [{ name: phone, peer: peer-0, public_key: "${device.public_key}", expires_at: ${text} }]`;
      const lines = [
        "version: v1",
        `peers: [{ name: peer-0, address: "${office.agent.address()}" }]`,
        "networks: [{ name: hq, cidr: 10.1.0.0/24, peer: peer-0 }, { name: lab, cidr: 10.2.0.0/24, peer: peer-0 }]",
        field === "ports" ? "devices:" : "access: [{ name: web, from: all, to: lab }]",
        entry,
      ];
      writeFileSync(office.at("cluster.yaml"), lines.join("\n"));
      await run("compose", "apply", office.at("cluster.yaml"), "--undo", "all", "--no-prune");
      // `compose diff` exits with 2 if the file differs from the cluster.
      await run("compose", "diff", office.at("cluster.yaml"));
    },

    async dashboard(field, text) {
      const isRule = field === "ports";
      await page.goto(new URL(isRule ? "#/access" : "#/devices/show/phone", page.url()).href);
      await page.reload();
      await page.locator(isRule ? 'a[href="#/access/rule/web"]' : 'a[href="#/devices/edit/phone"]').click();
      const input = page.locator(`input[name="${isRule ? "Ports" : "Expires"}"]`);
      await input.fill(text);
      const refusal = page.locator("form").getByRole("alert");
      const save = page.getByRole("button", { name: "Save", exact: true });
      await page.getByRole("button", { name: "Review" }).click();
      await save.or(refusal).first().waitFor();
      if (await save.isVisible()) await save.click();
      await expect.poll(async () => (await refusal.isVisible()) || (await input.isHidden())).toBe(true);
      if (await refusal.isVisible()) throw new Error(String(await refusal.textContent()));
    },
  };

  it.each(INPUTS)("%s: %j is the same at every entrance", async (field, text, expected) => {
    for (const [name, enter] of Object.entries(entrances)) {
      await put(field);
      const before = await stored(field);
      if (expected instanceof RegExp) await expect(enter(field, text), name).rejects.toThrow(expected);
      else await enter(field, text);
      expect(await stored(field), name).toEqual(expected instanceof RegExp ? before : expected);
    }
  });
});
