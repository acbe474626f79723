import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { setTimeout } from "node:timers/promises";
import type { Checks } from "./checks.ts";
import { must, until } from "./command.ts";
import type { Host } from "./host.ts";
import { testBadHosts, testBadJoins } from "./host-faults.ts";
import { followInstallDocument } from "./install-document.ts";
import { packetsInCleartext, watchForCleartext } from "./network.ts";
import { echoed, openLongConnection, startLeakProbe } from "./site.ts";
import { expectSame, snapshotOf } from "./snapshot.ts";
import { expectRulesetsAccepted } from "./systems/rulesets.ts";
import { testTunnel } from "./tunnel-test.ts";

export interface Packages {
  /** The .deb to test. */
  readonly current: string;
  /** The release to upgrade from. If there is no release, the current programs repacked with a lower version. */
  readonly previous: string;
  /** The .tar.gz with install.sh. */
  readonly tarball: string;
  readonly rpm: string;
}

const LEAK_PROBE_SECONDS = 3;

/**
 * Tests a package on two hosts: installation of the previous release, cluster, traffic, upgrade, reboot, purge. Throws
 * if a check fails.
 */
export async function testPackage(
  checks: Checks,
  a: Host,
  b: Host,
  { current, previous, tarball, rpm }: Packages,
): Promise<void> {
  const both = <T>(work: (host: Host) => Promise<T>) => Promise.all([a, b].map(work));
  const install = async (host: Host, file: string) => {
    const path = await host.put(file);
    return host.run(`DEBIAN_FRONTEND=noninteractive apt-get install -qy ${path}`);
  };

  await checks.check("two Debian hosts boot", () => both((host) => host.up()));
  const before = await both(snapshotOf);

  await both((host) => host.put(previous));
  await checks.check("their nft accepts the rules that a container leaves out", expectRulesetsAccepted);
  await checks.check("the commands of docs/tasks/install.md make a cluster of two fresh hosts", async () => {
    await followInstallDocument({ "site-a": a, "site-b": b });
    await both(expectServices);
  });
  await checks.check("TCP and UDP go from one host's LAN to the other's", async () => {
    await echoed("TCP", a, b, 60);
    await echoed("UDP", a, b, 60);
  });
  await checks.check("a service takes the place of the networks and their rule", async () => {
    await a.run("arctic access delete mesh --yes");
    for (const network of ["site-a", "site-b"]) await a.run(`arctic networks delete ${network} --yes`);
    await a.run("arctic services create --target-peer site-b --dest-cidr 192.168.2.0/24");
    await echoed("TCP", a, b, 60);
    await echoed("UDP", a, b, 60);
  });
  const hangUp = await openLongConnection(a, b);
  await checks.check(
    `host a is upgraded to ${basename(current)} and carries traffic with host b's older version`,
    async () => {
      await install(a, current);
      await expectServices(a);
      await echoed("TCP", a, b, 60);
      await echoed("UDP", a, b, 60);
    },
  );
  await checks.check("a downgrade is refused, and the host still carries traffic", async () => {
    const { code, output } = await a.try(`dpkg -i /root/${basename(previous)}`);
    if (code === 0 || !output.includes("cannot downgrade")) throw new Error(`exit ${code}: ${output}`);
    await expectServices(a);
    await echoed("TCP", a, b, 60);
  });
  await checks.check("the other host is upgraded, too", async () => {
    await install(b, current);
    await expectServices(b);
    await echoed("TCP", a, b, 60);
  });
  await checks.check("a connection that was open during both upgrades lost no byte", hangUp);
  await checks.check("systemd-analyze security scores the agent 3.0 or better", async () => {
    const output = await a.run("systemd-analyze security --no-pager arctic-agent");
    const score = Number(/Overall exposure level for arctic-agent.service: ([\d.]+)/.exec(output)?.[1]);
    if (!(score <= 3)) throw new Error(`it scores ${score}:\n${output}`);
  });
  await checks.check(
    "a rebooting host sends no traffic of services unencrypted, and carries it again after the boot",
    async () => {
      await startLeakProbe(a, b);
      await watchForCleartext();
      await a.reboot();
      await echoed("TCP", a, b, 90);
      await echoed("UDP", a, b, 90);
      const leaked = await packetsInCleartext();
      if (leaked > 0) throw new Error(`${leaked} packets left host a unencrypted`);
    },
  );
  await checks.check("a host whose data plane cannot start sends nothing unencrypted", async () => {
    const broken = "/etc/systemd/system/arctic-dataplane.service.d";
    await a.run(`mkdir ${broken}; printf '[Service]\nExecStart=\nExecStart=/bin/false\n' >${broken}/broken.conf`);
    await a.reboot();
    await setTimeout(LEAK_PROBE_SECONDS * 1000);
    const leaked = await packetsInCleartext();
    await a.run(`rm -r ${broken}; systemctl daemon-reload; systemctl restart arctic-dataplane`);
    if (leaked > 0) throw new Error(`${leaked} packets left host a unencrypted`);
    await echoed("TCP", a, b, 90);
  });
  await testTunnel(checks, a, b);
  await testBadHosts(checks, a, b);
  await checks.check("a peer that was restored from a backup carries traffic", () => backUpAndRestore(a, b));
  await checks.check("a host that is installed again after a removal carries traffic", async () => {
    await b.run("DEBIAN_FRONTEND=noninteractive apt-get remove -qy arctic");
    await install(b, current);
    await expectServices(b);
    await echoed("TCP", a, b, 60);
  });
  await checks.check("a host sends nothing unencrypted while its package is removed, even after a reboot", async () => {
    await a.run("DEBIAN_FRONTEND=noninteractive apt-get remove -qy arctic");
    await a.reboot();
    await setTimeout(LEAK_PROBE_SECONDS * 1000);
    await install(a, current);
    await echoed("TCP", a, b, 90);
    const leaked = await packetsInCleartext();
    if (leaked > 0) throw new Error(`${leaked} packets left host a unencrypted`);
  });
  await testBadJoins(checks, a, b);
  await checks.check("after a purge, both hosts are as before the installation", async () => {
    await both((host) => host.run("DEBIAN_FRONTEND=noninteractive apt-get purge -qy arctic"));
    for (const [index, host] of [a, b].entries()) expectSame(before[index] ?? new Set(), await snapshotOf(host));
    await until(
      "unencrypted packets arrive after the purge",
      10,
      async () => (await packetsInCleartext()) > 0 || undefined,
    );
  });
  await checks.check("install.sh installs Arctic without apt, and removes it completely", async () => {
    await b.run(`tar -xzf ${await b.put(tarball)} && arctic-*/install.sh`);
    await expectServices(b);
    await b.run("arctic-*/install.sh remove && test -e /var/lib/arctic/agent/tls.pem && arctic-*/install.sh purge");
    expectSame(before[1] ?? new Set(), await snapshotOf(b));
  });
  await checks.check("the RPM's scripts start the services, restart them and stop them", async () => {
    // Debian's rpm does not know the packages that dpkg has installed.
    const installation = `rpm --upgrade --nodeps --replacepkgs ${await b.put(rpm)}`;
    await b.run(`${installation} && arctic init --name site-b`);
    await b.run(`${installation} && ls /var/lib/arctic/backups/before-upgrade-*`);
    await expectServices(b);
    await b.run("rpm --erase arctic && ! systemctl is-active arctic-agent arctic-dataplane");
  });
}

async function expectServices(host: Host): Promise<void> {
  for (const service of ["arctic-dataplane", "arctic-agent"]) {
    const { output } = await host.try(`systemctl is-active ${service}; systemctl is-enabled ${service}`);
    if (output !== "active\nenabled")
      throw new Error(`${service} on host ${host.name} is ${output.replace("\n", ", ")}`);
  }
}

/** Backs up host a, and restores it while its agent runs, as docs/tasks/upgrade-and-backup.md describes. */
async function backUpAndRestore(a: Host, b: Host): Promise<void> {
  await a.run("arctic-agent backup /root/today.backup && rm /etc/arctic/license.key");
  await a.run("arctic-agent restore /root/today.backup | grep 'The agent has restarted'");
  await a.run("rm /root/today.backup && test -e /etc/arctic/license.key");
  await until("host b has released host a", 60, async () => {
    const { code } = await a.try("test -e /var/lib/arctic/agent/restored.json");
    return code !== 0 || undefined;
  });
  await echoed("TCP", a, b, 60);
}

/** Repacks a package under another version. Returns the new file's path. */
export async function withVersion(file: string, version: string, folder: string): Promise<string> {
  const work = mkdtempSync(join(tmpdir(), "arctic-lab-"));
  try {
    await must("dpkg-deb", ["--raw-extract", file, work]);
    await must("sed", ["-i", `s/^Version: .*/Version: ${version}/`, join(work, "DEBIAN/control")]);
    const renamed = join(folder, basename(file).replace(/_[^_]+_/, `_${version}_`));
    await must("dpkg-deb", ["--root-owner-group", "-Znone", "--build", work, renamed]);
    return renamed;
  } finally {
    rmSync(work, { recursive: true });
  }
}
