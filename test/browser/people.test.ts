import { createDeviceKeys } from "@arctic/client/internal";
import { ENROLMENTS, enrolledNameOf, personIdOf } from "@arctic/core/internal";
import { describeInBrowser, launchBrowser } from "@arctic/testkit/base/browser.ts";
import { type Office, startOffice } from "@arctic/testkit/cli/office.ts";
import { type IdentityProvider, startIdentityProvider } from "@arctic/testkit/sign-in/identity-provider.ts";
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { LocalPeer } from "../../packages/agent/src/peer/local-peer.ts";

describeInBrowser("the dashboard's people", () => {
  let office: Office;
  let provider: IdentityProvider;
  let browser: Browser;
  let page: Page;
  let laptop: string;
  const pageErrors: string[] = [];

  const follow = (name: string) => page.getByRole("link", { name, exact: true }).first().click();
  const row = (name: string) => page.getByRole("row", { name: new RegExp(`^${name}`) }).first();
  const see = (text: string | RegExp) => page.getByText(text).first().waitFor();
  const confirm = (name: string) => page.getByRole("dialog").getByRole("button", { name, exact: true }).click();

  beforeAll(async () => {
    const starts = vi.spyOn(LocalPeer.prototype, "start");
    const url = "https://vpn.example";
    [office, browser, provider] = await Promise.all([
      startOffice(1),
      launchBrowser(),
      startIdentityProvider({ redirectUris: [`${url}/callback`] }),
    ]);
    const { issuer } = provider;
    const gateways = [{ peer_id: office.cluster.at(0).made.peer_id, url }];
    const groups = [
      { group: "staff", value: "*" },
      { group: "finance", claim: "groups", value: "Finance" },
    ];
    await office.client.putDelegation({ issuer, client_id: "arctic", gateways, groups });
    const now = Math.floor(Date.now() / 1000);
    const people = ["Anna Berg", "Ben Okafor", "<b>Carla</b>"].map((name, at) => ({
      id: personIdOf(issuer, name),
      name,
      groups: ["staff"],
      until: now + (at === 1 ? -60 : 3600),
      devices: [
        { label: "laptop", public_key: createDeviceKeys().public_key, address: `10.213.0.${at + 1}`, enrolled_at: now },
      ],
    }));
    laptop = enrolledNameOf(personIdOf(issuer, "Anna Berg"), "laptop");
    (starts.mock.contexts.at(-1) as LocalPeer).write(ENROLMENTS, "191", { issuer, people, files: [] });
    const context = await browser.newContext({ ignoreHTTPSErrors: true });
    context.setDefaultTimeout(60_000);
    page = await context.newPage();
    page.on("pageerror", (error) => pageErrors.push(error.message));
    await page.goto((await office.client.createDashboardLink(false)).url);
  });
  afterAll(async () => {
    await browser?.close();
    await office?.remove();
    await provider?.stop();
  });

  it("counts them on the overview", async () => {
    await page.getByRole("link", { name: /^3\s*people\s*2 signed in/ }).waitFor();
  });

  it("lists people, and blocks and unblocks one", async () => {
    await follow("People");
    await see("finance (groups: Finance)");
    await row("Ben Okafor").getByText("ended").waitFor();
    await row("<b>Carla</b>").getByRole("button", { name: "Block" }).click();
    await page.getByRole("dialog").getByLabel("Reason").fill("has left");
    await confirm("Block");
    await row("<b>Carla</b>")
      .getByText(/blocked.*: has left/)
      .waitFor();
    await row("Anna Berg").getByRole("button", { name: "Block" }).click();
    const { id = "" } = (await office.client.allPeople()).find(({ name }) => name === "Anna Berg") ?? {};
    await office.client.applyChanges([{ type: "block", name: id, value: {} }]);
    await page.locator("tr", { hasText: "Anna Berg" }).getByText("blocked").waitFor();
    expect(await page.getByRole("dialog").getByRole("button").allTextContents()).toEqual(["Cancel", "Block"]);
    await confirm("Cancel");
    await office.client.applyChanges([{ type: "block", name: id, value: null }]);
    await row("<b>Carla</b>").getByRole("button", { name: "Unblock" }).click();
    await confirm("Unblock");
    await expect.poll(async () => (await office.client.allPeople()).some(({ block }) => block)).toBe(false);
  });

  it("shows an enrolled device, which it can only delete", async () => {
    await follow("Devices");
    await see("Ben Okafor, lease ended");
    await follow(laptop);
    await see("Enrolled by");
    expect(await page.getByRole("link", { name: "Edit" }).count()).toBe(0);
    await page.getByRole("button", { name: "Delete" }).click();
    await confirm("Delete");
    await expect.poll(() => office.client.allRevokedKeys()).toMatchObject([{ device: laptop }]);
    await see("Ben Okafor, lease ended");
    await follow("History");
    await see(`deleted the device ${laptop} of Anna Berg`);
    await see(/Ben Okafor \(\w+\) enrolled the device/);
    expect(pageErrors).toEqual([]);
  });
});
