/** Makes the mistakes that people make, runs the printed remedies once, and checks that they cure. */

import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { poll } from "@arctic/testkit/base/poll.ts";
import { sampleOrAll, testBeyondSample } from "@arctic/testkit/base/repeats.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { afterAll, beforeAll, expect, test } from "vitest";
import { SENTENCES } from "../../../packages/core/src/faults/fault.ts";
import { eventually } from "../manual/support/commands.ts";
import { type Firm, follow, HQ, OFFICES, pcOf, SPARE, startFirm, stepsIn, ticketIn } from "./advice/firm.ts";
import { everySiteWorks, MISTAKES } from "./advice/mistakes.ts";

const PATIENT_MS = 120_000;
const LIMIT = { timeout: 400_000 };

/** The codes of the last tests, and `approvals_off`, which only a cluster from before approvals has. */
const OTHER_CODES = ["peer_down", "peer_never_seen", "device_without_failover", "approvals_off"];

test("every code with a remedy takes part", () => {
  const anyFacts = new Proxy({}, { get: () => "x" });
  const hasRemedy = (sentence: (facts: never) => unknown) => Object(sentence(anyFacts as never)).remedies?.length > 0;
  const codes = Object.entries(SENTENCES)
    .filter(([, entry]) => (typeof entry === "function" ? [entry] : Object.values(entry)).some(hasRemedy))
    .map(([code]) => code);
  const tested = new Set([...MISTAKES.flatMap(({ codes, causes = [] }) => [...codes, ...causes]), ...OTHER_CODES]);
  expect(codes.filter((code) => !tested.has(code))).toEqual([]);
});

describeUnlessMissing(await missingForWorld(), "following the advice", () => {
  let firm: Firm;
  const output = async (command: string) => (await firm.sites.run("cloud", `arctic ${command}`)).output;
  const problems = async (): Promise<{ code: string; text: string }[]> =>
    JSON.parse((await firm.sites.runInShell("cloud", "arctic status --json 2>/dev/null")).output).problems;
  const expectCodes = (codes: readonly string[]) =>
    poll(PATIENT_MS, async () => {
      const found = await problems();
      const isRight = String(found.map(({ code }) => code).sort()) === String(codes.toSorted());
      return isRight ? undefined : `not ${codes}:\n${found.map(({ code, text }) => `${code} ${text}`).join("\n")}`;
    });

  beforeAll(async () => {
    firm = await startFirm();
    await firm.arctic("init --name cloud --address vpn.example.com");
    for (const office of OFFICES) {
      const said = await firm.join(office, `--network ${office.lan}.0/24${office === HQ ? "" : " --masquerade"}`);
      expect(said).not.toContain("VPN");
    }
    expect(await firm.connect("laptop", "cloud")).not.toMatch(/^(Note|Warning)/m);
  }, LIMIT.timeout);
  afterAll(() => firm?.sites.destroy());

  test.for(sampleOrAll(MISTAKES).map((mistake) => [mistake.name, mistake] as const))(
    "%s",
    LIMIT,
    async ([, mistake]) => {
      const { make, report = "status", codes, commands, choice, check } = mistake;
      await make(firm);
      if (report === "status") await expectCodes(codes);
      let printed = "";
      await poll(PATIENT_MS, async () => {
        printed = await output(report);
        const { length } = stepsIn(printed).flatMap(([first]) => first?.commands ?? []);
        return length > 0 && length === (commands ?? length) ? undefined : `${length} commands in:\n${printed}`;
      });
      await follow(firm, printed, choice);
      await check(firm);
      await expectCodes([]);
    },
  );

  testBeyondSample("a host that never arrives is not up, and can be removed", LIMIT, async () => {
    const ticket = ticketIn(await firm.arctic("peers invite --uses 2"));
    await firm.on("phone", "wg-quick down ./phone.conf; mkdir -p /run/arctic");
    const blocked =
      "nft 'add table ip line; add chain ip line out { type filter hook output priority 0; }; add rule ip line out oifname wan0 meta skgid 4242 drop'";
    await firm.on(
      "phone",
      `${blocked}; setpriv --regid=4242 --clear-groups arctic-agent >agent.log 2>&1 & echo $! >agent.pid; until grep -qs agent.listening agent.log; do sleep 0.1; done`,
    );
    await firm.on("phone", `echo ${ticket} | arctic join - --name late >/dev/null 2>&1 & echo $! >join.pid`);
    await expectCodes(["peer_never_seen"]);
    await firm.on("phone", "kill -9 $(cat agent.pid join.pid) || true");
    const printed = await output("status");
    expect(printed).toContain("6 of 7 sites up");
    await follow(firm, printed);
    await expectCodes([]);
  });

  testBeyondSample("a lost host with an awkward name is replaced, and leaves its failover", LIMIT, async () => {
    await firm.arctic("peers update spare --name 'R&D'", "devices failover cloud,'R&D' --yes");
    await firm.on(
      "spare",
      "systemctl stop arctic-agent; systemctl stop arctic-dataplane; rm -rf /var/lib/arctic/agent/*",
    );
    await expectCodes(["peer_down"]);
    const [
      [
        {
          commands: [replace],
        } = { commands: [] },
      ] = [],
    ] = stepsIn(await output("status"));
    await firm.on("spare", "systemctl start arctic-dataplane && systemctl start arctic-agent");
    const script = await firm.sites.world.file("replace.sh", `${replace}`);
    const replacing = firm.on("cloud", `echo y | script -qfec 'sh ${script}' replace.log`);
    await eventually(firm.sites, "cloud", "grep arctic1: replace.log");
    await firm.on("spare", `arctic join ${ticketIn(await firm.on("cloud", "cat replace.log"))}`);
    await replacing;
    await everySiteWorks(firm);
    await expectCodes([]);

    await firm.arctic("devices failover cloud,pve --yes", "access update mesh --from all,staff --to all");
    await firm.arctic("networks delete pve --yes", "peers delete pve --yes");
    await expectCodes(["device_without_failover"]);
    await follow(firm, await output("status"));
    await firm.reaches("laptop", pcOf(SPARE));
    await expectCodes([]);
  });
});
