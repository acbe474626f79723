import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { WITH_FIREWALLD } from "@arctic/testkit/hosts/firewalld.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { expect, onTestFinished, test } from "vitest";
import { dropFacts, forwardOpenings, type Opening } from "../../../src/monitoring/diagnose/firewall-advice.ts";
import { type Probe, passageOf } from "../../../src/monitoring/diagnose/firewall-walk.ts";
import { arrivals, makeRouter, PROBES, readerOn } from "./router.ts";

/** Each firewall drops everything that is forwarded or addressed to the host. */
const closed = (program: string) =>
  `for t in ${program} ${program.replace("ip", "ip6")}; do $t -P FORWARD DROP; $t -P INPUT DROP; done`;
const FIREWALLS = {
  nftables: `for hook in input forward; do nft "table inet site { chain $hook { type filter hook $hook priority 0; policy drop; }; }"; done`,
  "iptables-nft": closed("iptables-nft"),
  "iptables-legacy": closed("iptables-legacy"),
  Docker: `${closed("iptables")}; for t in iptables ip6tables; do $t -N DOCKER-USER; $t -A FORWARD -j DOCKER-USER; done`,
  ufw: `cp -a /etc/ufw "$DIR/ufw"; mount --bind "$DIR/ufw" /etc/ufw; mount -t tmpfs tmpfs /run; ufw --force enable`,
  firewalld: `${WITH_FIREWALLD}\nstart_firewalld`,
};

describeUnlessMissing(await missingForWorld(), "the commands that Arctic advises", () => {
  test.each(Object.entries(FIREWALLS))(
    "open what they name with %s, and nothing else",
    async (_, setUp) => {
      const world = await makeRouter();
      onTestFinished(() => world.destroy());
      const host = world.start("router", "sh", "-ec", `DIR=${world.folder}\n${setUp}\necho ready; exec sleep infinity`);
      await host.waitFor(/^ready$/m);
      const read = readerOn(world);
      const follow = async (probe: Probe, openings: (chains: Awaited<ReturnType<typeof read>>) => Opening[]) => {
        const chains = await read();
        const passage = passageOf(chains, probe);
        if (passage.type !== "dropped") throw new Error(`${probe.protocol} ${probe.port} is ${passage.type}`);
        const commands = dropFacts(passage.chain, chains, openings(chains)).command;
        const shell = ["env", "PATH=/usr/sbin:/usr/bin", "sh", "-c", `${commands} && echo followed`];
        await world
          .start("router", "nsenter", "-m", "-t", String(host.process.pid), ...shell)
          .waitFor(/^followed$/m, 150_000);
        expect(passageOf(await read(), probe).type, commands).not.toBe("dropped");
      };
      const ssh4 = PROBES[0] as Probe;
      const web6 = PROBES[8] as Probe;

      await follow(ssh4, (chains) => forwardOpenings(ssh4, chains, { protocol: "tcp", port: 22 }));
      const onlyFirst = (await arrivals(world)).filter((_, at) => PROBES[at]?.protocol !== "icmp");
      expect(onlyFirst).toEqual(onlyFirst.map((_, at) => at === 0));

      await follow(web6, (chains) => forwardOpenings(web6, chains));
      const arrived = await arrivals(world);
      expect([arrived.slice(1, 4), arrived.slice(5)]).toEqual([Array(3).fill(false), Array(5).fill(true)]);

      await follow({ ...ssh4, outLink: undefined, port: 61_000 }, () => [{ family: 4, protocol: "tcp", port: 61_000 }]);
    },
    400_000,
  );
});
