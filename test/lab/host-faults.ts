import type { Checks } from "./checks.ts";
import type { Host } from "./host.ts";
import { packetsInCleartext } from "./network.ts";
import { echoed } from "./site.ts";

/**
 * Faults that occur on real hosts. Arctic must either work despite each fault, or say what is wrong and what to do.
 */

const SERVICE = "arctic services get to-site-b";
const firewall = (rule: string) =>
  `nft 'table inet lab { chain input { type filter hook input priority 0; ${rule}; }; }'`;
const NO_FIREWALL = "nft delete table inet lab";
const occupy = (socatAddress: string) => `systemd-run --unit lab-port --collect socat ${socatAddress},fork EXEC:true`;
const RELEASE_PORT = "systemctl stop lab-port";

/** Requires a service from host a to host b, and leaves that service working. */
export async function testBadHosts(checks: Checks, a: Host, b: Host): Promise<void> {
  const expectTraffic = async () => {
    await echoed("TCP", a, b, 90);
    await echoed("UDP", a, b, 90);
    await a.waitForOutput(SERVICE, /\bactive/);
  };
  await checks.check("a firewall that blocks a service is named, with the rule to add", async () => {
    await b.run(firewall("tcp dport 61000 drop"));
    await b.waitForOutput("arctic-dataplane check", /inet lab.*tcp dport 61000 accept/s);
    await b.run(NO_FIREWALL);
  });
  for (const [listener, port, look] of [
    // The data plane does not start. The state of the service refers to its journal.
    ["TCP-LISTEN:61000,reuseaddr", 61000, "journalctl -u arctic-dataplane -n 20"],
    ["UDP-RECVFROM:51840", 51840, SERVICE],
  ] as const) {
    await checks.check(`a taken port ${port} is named, and used as soon as it is free`, async () => {
      await b.run(`systemctl stop arctic-dataplane && arctic-dataplane --cleanup && ${occupy(listener)}`);
      await b.run("systemctl --no-block start arctic-dataplane");
      await b.waitForOutput(look, new RegExp(`${port}.*another process listens there; stop it`, "s"));
      await b.run(RELEASE_PORT);
      await expectTraffic();
    });
  }
  if (!a.hasOwnKernel) return;
  await checks.check("a kernel without IPv6 carries TCP, refuses the rest, and says why", async () => {
    await a.bootWith("ipv6.disable=1");
    await echoed("TCP", a, b, 90);
    await a.waitForOutput(SERVICE, /degraded.*remove ipv6.disable=1/s);
    const leaked = await packetsInCleartext();
    if (leaked > 0) throw new Error(`${leaked} packets left host a unencrypted`);
  });
  await checks.check("a host that boots with a clock of 2020 says so, and recovers when the clock is set", async () => {
    await a.bootWith(`systemd.clock_usec=${Date.UTC(2020, 0) * 1000}`);
    await a.waitForOutput("arctic health --readyz", /clock differs.*set it/s);
    await a.run(`date --set @${Math.round(Date.now() / 1000)}`);
    await expectTraffic();
  });
}

/** Removes host b from host a's cluster, and joins it again. A single ticket must survive all failed attempts. */
export async function testBadJoins(checks: Checks, a: Host, b: Host): Promise<void> {
  let join = "";
  let startOver = "";
  await checks.check("join on a member of another cluster says how to leave that", async () => {
    await a.run("arctic peers delete site-b --yes");
    join = `arctic join ${JSON.parse(await a.run("arctic peers invite --json")).ticket} --name site-c`;
    [startOver] = await b.waitForOutput(join, /systemctl stop .*/);
    await b.run(`${startOver}; arctic init`);
    await b.waitForOutput(join, /member of another cluster.*ticket is unused.*systemctl stop/s);
    await b.run(`${startOver}; rm -r .config/arctic`);
  });
  await checks.check("join says what to do without root, and with an altered ticket", async () => {
    await b.waitForOutput(`runuser -u nobody -- ${join}`, /only root.*sudo/s);
    await b.waitForOutput(join.replace("arctic1:", "arctic1:AAAA"), /incomplete or was changed.*Copy/s);
  });
  await checks.check("join names a firewall and a taken port", async () => {
    await a.run(firewall(`ip saddr ${b.address} tcp dport 8080 drop`));
    await b.waitForOutput(`${join} --timeout ${2 * b.slowness}`, /does not answer.*firewall.*ticket is unused/s);
    await a.run(NO_FIREWALL);
    await b.run(`systemctl stop arctic-agent && ${occupy("TCP-LISTEN:8080,reuseaddr")}`);
    await b.waitForOutput(join, /another program answers.*api_port/s);
    await b.run(`${RELEASE_PORT} && systemctl start arctic-agent`);
  });
  await checks.check("the same ticket then works, but only once", async () => {
    await b.run(join);
    await a.waitForOutput("arctic peers list", /site-c.*connected/);
    await b.run(startOver);
    await b.waitForOutput(join, /(was used already|has used this ticket).*arctic peers invite/s);
  });
}
