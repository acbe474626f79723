import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { eventually, must } from "./support/commands.ts";
import { testPages } from "./support/pages.ts";
import { type Sites, startScript } from "./support/sites.ts";

async function formCluster(sites: Sites): Promise<void> {
  await must(sites, "site-a", "mkdir safe; arctic init --name site-a --network 192.168.1.0/24");
  for (const [at, branch] of ["site-b", "site-c"].entries()) {
    const invited = await must(
      sites,
      "site-a",
      `arctic peers invite --name ${branch} --network 192.168.${at + 2}.0/24`,
    );
    await must(sites, branch, `arctic join ${/arctic1:[\w-]+/.exec(invited)} --name ${branch}`);
  }
  await must(sites, "site-a", "arctic access allow --from all --to all");
  await carriesTraffic(sites);
  // The lasting state begins when the branch gives up dialling the other branch.
  await eventually(sites, "site-b", "arctic peers get site-c | grep -w unreachable");
  await eventually(sites, "site-b", "arctic health");
  await sameThroughBranch(sites);
}

/** An operator at one branch manages the other branch, to which its own agent has no link. */
async function sameThroughBranch(sites: Sites): Promise<void> {
  const config = await must(sites, "site-a", "arctic peers list >/dev/null; cat ~/.config/arctic/config.yaml");
  await must(sites, "site-b", `umask 077; cat >operator.yaml <<'END'\n${config}\nEND`);
  const lines = [
    "peers update site-c --description printers",
    "cluster status --peer site-c",
    "trace 192.168.3.10 192.168.2.10 tcp/80",
    "health --readyz",
    "doctor",
    "compose export >cluster.yaml",
    "compose diff cluster.yaml",
    "compose apply cluster.yaml --yes",
  ];
  for (const line of lines) {
    await eventually(sites, "site-a", `arctic ${line}`);
    await eventually(sites, "site-b", `ARCTIC_CONFIG=operator.yaml arctic ${line} --url https://127.0.0.1:8080`);
  }
}

async function carriesTraffic(sites: Sites): Promise<void> {
  const startedAt = performance.now();
  await eventually(sites, "client", "curl -sm 2 http://192.168.2.10/ && ping -c 1 -W 1 192.168.3.10");
  console.log(`Both branches carry traffic after ${Math.round(performance.now() - startedAt)} ms.`);
}

/** Only the folder `safe` survives. */
async function loseHost(sites: Sites): Promise<void> {
  await must(
    sites,
    "site-a",
    `kill -9 $(cat /run/arctic-agent.pid /run/arctic-dataplane.pid); sleep 1; arctic-dataplane --cleanup
    rm -rf /var/lib/arctic/* /etc/arctic/* ~/.config ~/.cache /run/arctic-*.log
    ${startScript("arctic-dataplane", "dataplane_started")}
    ${startScript("arctic-agent", "agent.listening")}`,
  );
}

async function changeAddress(sites: Sites, address: string): Promise<void> {
  await must(
    sites,
    "site-a",
    `ip -4 address flush wan0; ip address add ${address}/24 dev wan0; ip route add default via 203.0.113.254`,
  );
}

describeUnlessMissing(
  await missingForWorld(),
  "the manual's page on losing headquarters, with branches behind NAT",
  () => {
    const actions = {
      "form the cluster": formCluster,
      "lose the host": loseHost,
      "the branches carry traffic": carriesTraffic,
      "move to the announced address": (sites: Sites) => changeAddress(sites, "203.0.113.50"),
      "move to another address": (sites: Sites) => changeAddress(sites, "203.0.113.60"),
    };
    testPages([["headquarters", "output"]], actions, "nat");
  },
);
