import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { readSharedTicket, type SharedTicket, sharedSecretOf, sharedTicketText } from "@arctic/client/internal";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { redact } from "../../src/diagnosis/redact.ts";
import { identityFor, redeemShared } from "../../src/ticket/redeem-shared.ts";
import { type Company, startCompany } from "../support/company.ts";

vi.setConfig({ testTimeout: 180_000, hookTimeout: 180_000 });

let company: Company;
let made: { ticket: string; id: string };
const joinBy = (ticket: string, host: string) => company.person(host).run(`join ${ticket} ${company.on(host)}`);
const parsed = (ticket: string) => readSharedTicket(ticket) as SharedTicket;
const changed = (ticket: string, change: Partial<SharedTicket>) => sharedTicketText({ ...parsed(ticket), ...change });
const tickets = async () =>
  (await company.admin.json("peers list --all")).tickets.filter(({ id }: { id: string }) => id === made.id);

beforeAll(async () => {
  company = await startCompany(["hq"], ["one", "two", "three", "other"]);
});
afterAll(() => company.remove());

test.each([
  ["--uses 0", "--uses"],
  ["--uses 1001", "--uses"],
  ["--uses 2 --expires soon", "--expires"],
  ["--uses 2 --expires never", "must have an expiry"],
  ["--uses 2 --expires 2001-01-01", "has passed"],
  ["--uses 2 --network 10.2.0.0/24", "cannot be combined"],
])("peers invite %s is refused", async (flags, reason) => {
  expect(await company.admin.run(`peers invite ${flags}`)).toMatchObject({
    code: 2,
    stderr: expect.stringContaining(reason),
  });
});

test("--uses 1 alone prints a single-use ticket", async () => {
  const { ticket, peer_id } = await company.admin.json("peers invite --uses 1");
  expect(ticket).toMatch(/^arctic1:/);
  const refused = await joinBy(`${ticket} --via ${company.addressOf("hq")}`, "one");
  expect(refused).toMatchObject({ code: 2, stderr: expect.stringContaining("--via needs a shared ticket") });
  await company.admin.ok(`peers delete ${peer_id} --yes`);
});

test("a shared ticket is the only output, and is listed as a ticket but not as a credential", async () => {
  const { stdout, stderr } = await company.admin.run("peers invite --uses 2 --expires 30d");
  expect(stdout).toMatch(/^arctic-shared1:[\w-]+\n$/);
  made = { ticket: stdout.trim(), id: parsed(stdout).id };
  expect(stderr).toContain(`arctic peers delete ${made.id}`);
  expect(await company.admin.ok("peers list --all")).toMatch(new RegExp(`USES LEFT.*\n${made.id} +2 of 2`));
  expect(await company.admin.ok("credentials list")).not.toContain(made.id);
  expect((await company.admin.run(`login ${made.ticket}`)).stderr).toContain("this ticket is for a host");
  expect((await joinBy(made.ticket.slice(0, 120), "one")).stderr).toContain("incomplete or was changed");
  expect(redact(`join ${made.ticket}`)).toBe("join [hidden]");
});

test("a host whose reply was lost joins without a further use, and joining again changes nothing", async () => {
  const ticket = parsed(made.ticket);
  await redeemShared(ticket, identityFor(ticket, readFileSync(company.at("one/state/tls.pem"))), 30_000);
  expect(await joinBy(made.ticket, "one")).toMatchObject({
    stdout: "one joined hq's cluster: 2 peers, all connected.\n",
    stderr: expect.stringContaining("on standard input"),
  });
  expect(await joinBy(made.ticket, "one")).toMatchObject({
    code: 0,
    stdout: expect.stringContaining("is a member of"),
  });
  expect(await tickets()).toMatchObject([{ id: made.id, uses: 2, uses_left: 1 }]);
});

test("the history credits the ticket's creator", async () => {
  await expect.poll(() => company.admin.ok("history"), { timeout: 60_000 }).toMatch(/founder +added peer one/);
  expect(await company.admin.ok("history")).not.toContain(made.id);
});

test("a copy of a host that has joined is refused", async () => {
  const ticket = parsed(made.ticket);
  const clone = redeemShared(ticket, identityFor(ticket, readFileSync(company.at("one/state/tls.pem"))), 30_000);
  await expect(clone).rejects.toMatchObject({ code: "HOST_CLONED" });
});

test("a host skips agents of other clusters, and distrusts an answer with another license root", async () => {
  await company.person("rival").ok(`init ${company.on("other")} --license-key ${company.at("rival.key")}`);
  const stale = changed(made.ticket, { addresses: [company.addressOf("other"), company.addressOf("three")] });
  expect(await joinBy(stale, "two")).toMatchObject({
    code: 4,
    stderr: expect.stringMatching(/does not know the ticket.*not bootstrapped.*\n.*--via/),
  });
  const licenseRoot = Buffer.alloc(32).toString("base64url");
  expect((await joinBy(changed(made.ticket, { licenseRoot }), "two")).stderr).toContain(
    "is not a member of the ticket's",
  );
});

test("a member that the ticket does not name honours it while the issuer is down", async () => {
  await company.stop("hq");
  expect(await joinBy(made.ticket, "two")).toMatchObject({ code: 4, stderr: expect.stringContaining("--via") });
  const via = `${made.ticket} --via ${company.addressOf("one")}`;
  expect((await joinBy(via, "two")).stdout).toMatch(/^two joined .*3 peers/);
  expect(await joinBy(via, "three")).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("admitted 2 of 2 hosts"),
  });
});

test("a withdrawn ticket is refused, and its hosts stay", async () => {
  await company.restart("hq");
  await expect.poll(tickets, { timeout: 60_000 }).toMatchObject([{ uses_left: 0 }]);
  expect(await company.admin.ok(`peers delete ${made.id} --yes`)).toContain("have joined with it stay");
  expect(await tickets()).toEqual([]);
  await company.admin.ok(`peers delete ${made.id} --yes`);
  expect((await joinBy(made.ticket, "three")).stderr).toContain("the ticket was withdrawn");
  expect((await company.admin.json("cluster status")).totals.members).toBe(3);
  expect((await joinBy(made.ticket, "two")).code).toBe(0);
});

test("no host's disk or log has the ticket's secret", () => {
  const { secret } = parsed(made.ticket);
  const bytes = Buffer.from(secret);
  const forms = [bytes, bytes.toString("base64url"), sharedSecretOf(secret), made.ticket.slice(20, 60)];
  for (const entry of readdirSync(company.at("."), { recursive: true, withFileTypes: true })) {
    const content = entry.isFile() ? readFileSync(join(entry.parentPath, entry.name)) : Buffer.alloc(0);
    expect(
      forms.filter((form) => content.includes(form)),
      entry.name,
    ).toEqual([]);
  }
});
