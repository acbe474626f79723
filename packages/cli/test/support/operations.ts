import { keyIn, type Recorder } from "./recorder.ts";

/** `docs/operations.md`. Every command in it is run. */
export async function operations(record: Recorder): Promise<void> {
  record.say(`# Running a cluster

How to create a cluster and operate it. A test runs every command on this page against real agents. In the output, ids,
secrets, keys and times are replaced. For reference, see [cli.md](cli.md) for the command and [agent.md](agent.md) for the agent.`);
  await twoCommands(record);
  await license(record);
  await hosts(record);
  await founding(record);
  await anotherHost(record);
  await services(record);
  await health(record);
  await troubles(record);
  await credentials(record);
  await renewal(record);
  await recovery(record);
  await backup(record);
  await leaving(record);
}

async function twoCommands(record: Recorder): Promise<void> {
  record.say(`## Create a cluster of two hosts

Run these as root on hosts where \`arctic-agent\` runs. The first host creates the cluster:`);
  await Promise.all([record.start("site-a"), record.start("site-b")]);
  const made = await record.runOn("site-a", "arctic init --name site-a");
  record.say(`The second host joins with the ticket. It must be able to reach TCP port 8080 of the first host:`);
  await record.runOn("site-b", `arctic join ${/arctic1:\S+/.exec(made)?.[0]} --name site-b`);
  record.say(`The first host has the operator's credentials. Run this there, to send traffic for a network at the second site through the
cluster, and to invite the next host:`);
  await record.runOn("site-a", "arctic services create --target-peer site-b --dest-cidr 192.168.2.0/24");
  await record.runOn("site-a", "arctic peers invite");
  record.say(`If a command is interrupted, run it again. Keep a ticket secret until it is used: the first host that uses it joins.

The rest of this page shows the same by hand and from a file, for clusters with a vendor's license or with many hosts. It also
covers day-to-day tasks, which are the same for every cluster.`);
  await Promise.all([record.stop("site-a"), record.stop("site-b")]);
}

async function license(record: Recorder): Promise<void> {
  record.say(`## Create a license

A license allows the hosts of one customer to form a cluster. \`arctic init\` creates one that never expires and has no limits. You
can also issue your own: create a license root, and copy its public key (\`roots.json\`) to every agent. Keep the key file off the
hosts.`);
  await record.run([
    "arctic license keygen --out root.key --roots roots.json",
    "arctic license issue --key root.key --max-nodes 5 --max-services 20 --expires 365d --out license.json",
    "arctic license verify license.json --roots roots.json -o yaml | head -2",
  ]);
}

async function hosts(record: Recorder): Promise<void> {
  record.say(`## Prepare the hosts

[Install the package](install.md) on each host. Then, as root, copy \`roots.json\` to \`/etc/arctic\` and write the settings of the agent
to \`/etc/arctic/agent.yaml\`. The data plane carries the traffic. Without it, the agent still takes part in the cluster and reports a
warning.

\`\`\`yaml
# /etc/arctic/agent.yaml: arctic-agent --help lists all settings
license_roots: /etc/arctic/roots.json
\`\`\`

\`\`\`sh
systemctl restart arctic-agent
\`\`\`

An agent that is not bootstrapped yet reports that:`);
  await Promise.all([record.start("alpha"), record.start("beta"), record.start("gamma")]);
  await record.run(`arctic cluster identity --url https://${record.addressOf("alpha")}`, 1);
}

async function founding(record: Recorder): Promise<void> {
  record.say(`## Describe the cluster in a file

The first host in the file creates the cluster, and the others are added to it. The whole file is checked before the first
change. \`--save-config\` saves the client of the cluster in your configuration. Its secret is issued only once. The certificates
that the hosts present now are trusted from then on.`);
  record.file(
    "cluster.yaml",
    "yaml",
    `version: v1
license: license.json
peers:
  - name: alpha
    address: ${record.addressOf("alpha")}
  - name: beta
    address: ${record.addressOf("beta")}
services:
  - name: beta-lan
    source_peer: alpha
    target_peer: beta
    routes:
      - dest_cidr: 192.168.2.0/24
`,
  );
  await record.run(["arctic compose validate", "arctic compose apply --save-config"]);
  record.say("If you apply the file again, nothing changes. If an apply is interrupted, run it again to continue.");
  await record.until("arctic cluster status --json | grep -q '\"converged\": true'");
  await record.run(["arctic compose apply", "arctic config set name production", "arctic peers list"]);
  await record.run("arctic cluster status");
}

async function anotherHost(record: Recorder): Promise<void> {
  record.say(`## Add a host

Add the host to the file and apply it. Or bootstrap the host with the public key of the peer that will add it, so that no other
cluster can add it first. Then add it. The host now belongs to your cluster, and the client from its bootstrap loses access.`);
  const gamma = record.addressOf("gamma");
  const key = keyIn(await record.run("arctic cluster identity"));
  await record.run([
    `arctic bootstrap --url https://${gamma} --license-file license.json --name gamma --accept-key ${key}`,
    `arctic peers add ${gamma}`,
  ]);
}

async function services(record: Recorder): Promise<void> {
  record.say(`## Change services and routes

A service carries traffic from its source peer to its target peer. You can use names instead of ids, and send the request to any
peer. \`arctic routes update --service NAME --route 1 --source-cidr CIDR\` limits a route to the clients in one network. If the source
peer is a gateway, it then sends other clients' packets by its ordinary routes, unencrypted. Any other host drops them.`);
  await record.run([
    "arctic services create --source-peer alpha --target-peer gamma --name gamma-lan",
    "arctic routes add --service gamma-lan --dest-cidr 192.168.3.0/24",
    "arctic services list",
  ]);
  record.say(
    "Now the cluster does not match the file. `diff` shows the differences and exits with 2. `export` writes a file for the cluster.",
  );
  await record.run("arctic compose diff --prune", 2);
  await record.run([
    "arctic compose export --license-file license.json --out exported.yaml",
    "arctic compose diff -f exported.yaml --prune",
  ]);
}

async function health(record: Recorder): Promise<void> {
  record.say(`## Check the health

\`health\` checks every agent, without credentials. \`--readyz\` shows the readiness checks. The agents in this example have no data
plane, so they report a warning. \`cluster status --watch\` updates the status until you press Ctrl-C.`);
  await record.run("arctic health");
  await record.run(`arctic health --readyz --url https://${record.addressOf("alpha")}`);
  record.say(`Every agent also serves a dashboard with a map of the sites, the traffic of each service, and the latest changes.
\`arctic dashboard\` prints a link that signs one browser in.`);
}

async function troubles(record: Recorder): Promise<void> {
  record.say(`## Find out why something does not work

A \`degraded\` service works only in part, and its reason says what does not. Run these commands on the machine with your configuration. Elsewhere,
root sees only that host. First, \`doctor\` has every peer check itself and its host, and says what to do about each finding:`);
  await record.run("arctic doctor", 1);
  record.say(`Then \`arctic trace CLIENT SERVER:PORT\` follows a connection through the cluster, tries each hop, and names the first one that fails.
Without a client, it begins at the answering peer:`);
  await record.run("arctic trace 192.168.2.10:443", 1);
  record.say(
    `For details, read the log of the affected host: \`journalctl -u arctic-agent -u arctic-dataplane\`. If you need help, \`arctic bugreport\`
writes the states, rules and recent logs of all peers into one file. It contains no secrets.`,
  );
}

async function credentials(record: Recorder): Promise<void> {
  record.say(`## Manage credentials

Create a client for each person and program, with the scopes that it needs. Its secret is shown once. A deleted client loses
access on all peers, but its decisions stay. If its secret was stolen, \`--decisions-until\` also undoes its later decisions.`);
  const made = await record.run("arctic credentials create --scopes peers.read,services.read");
  const client = /cli_\w+/.exec(made)?.[0] ?? "";
  record.say(`To use the client with the \`arctic\` command, copy the output of \`arctic config view\` to \`~/.config/arctic/config.yaml\` on the person's
machine. Replace \`client_id\` and \`client_secret\` there, and set the file's mode to 0600.`);
  await record.run(["arctic credentials list", `arctic credentials delete ${client} --yes`]);
  record.say(`You can replace the secret of the shared client at any time. The previous secret works for another 24 hours, so that other
operators can switch. If it may be stolen, or a former colleague had your \`config.yaml\`, \`--now\` ends it at once. Then delete the
peers and clients that you do not know: \`arctic peers list\` and \`arctic credentials list\` show them.`);
  await record.run(["arctic credentials rotate --update-config --yes", "arctic peers list"]);
  record.say(`If a former colleague could read \`license.key\`, you need a new cluster: that key stands above all operators, and a cluster cannot
replace it. Delete the key, [start over on every host](#remove-hosts), and run \`arctic init\`.`);
}

async function renewal(record: Recorder): Promise<void> {
  record.say(`## Renew the license

Agents warn from 30 days before the license expires. Install the renewed license on one peer; the others receive it. Without
renewal, the cluster works for another 14 days. Then it is read-only for 30 days. After that, services stop.`);
  await record.run([
    "arctic license status",
    "arctic license renew --key root.key --license license.json --expires 730d --max-nodes 10 --out license-2.json",
    "arctic license update license-2.json",
  ]);
  await record.until("arctic license status --peer gamma --json | grep -q '\"max_nodes\": 10'");
  await record.run("arctic license status --peer gamma");
}

async function recovery(record: Recorder): Promise<void> {
  record.say(`## Recover from a lost or stolen secret

A license can name a new operator, above all others. Create an operator key first. Its secret is saved in your configuration. In
this example, the old configuration is lost.`);
  const alpha = record.addressOf("alpha");
  const [, founder = ""] = /^(cli_\w+) \*/m.exec(await record.quietly("arctic credentials list")) ?? [];
  const goodUntil = new Date().toISOString();
  const made = await record.run(["rm .config/arctic/config.yaml", "arctic license operator-key"]);
  const operatorKey = /cli_\w+:\S+/.exec(made)?.[0] ?? "";
  record.say(`Renew the license with the operator key. If the secret was stolen, also revoke its client with \`--end\`, and undo its decisions
after the last time when the secret was safe. If the secret was only lost, omit \`--end\`.

After \`arctic init\`, the key is \`/etc/arctic/license.key\`, and \`arctic license show --json > license.json\` writes the license. Use
\`--expires never\`. If your cluster uses several licenses (\`arctic doctor\` warns about that), renew each of them this way.`);
  const renew = "arctic license renew --key root.key --license license-2.json --expires 730d";
  const end = `--end ${founder} --decisions-until ${goodUntil}`;
  await record.run(`${renew} --operator-key ${operatorKey} ${end} --out license-3.json`);
  record.say(`To install the license without a working client, use the recovery token of a host: \`recovery.token\` in its state directory, new at
each start. Run this on that host, with the fingerprint from \`cluster identity\`. Your configuration then uses the new operator.`);
  const fingerprint =
    /SHA-256 (\w+)/.exec(await record.run(`arctic cluster identity --url https://${alpha}`))?.[1] ?? "";
  const way = `--url https://${alpha} --tls-fingerprint ${fingerprint} --recovery-token-file alpha/state/recovery.token`;
  await record.run([`arctic license update license-3.json ${way}`, "arctic peers list"]);
}

async function backup(record: Recorder): Promise<void> {
  record.say(`## Back up and restore

The commands here are for an agent that you started by hand. For an installed package, use
[those in agent.md](agent.md#state-backup-and-restore).

You can back up an agent while it runs. The file has the identity and state of the peer, so keep it secret. After a restore, the
peer has the same identity and receives newer changes from the other peers. Never run two agents from one backup, because each
would undo the changes of the other. \`arctic cluster status\` warns about that.`);
  await record.run("arctic-agent backup alpha.backup --config alpha/agent.yaml");
  record.say("On the new host, while the agent is stopped:");
  await record.stop("alpha");
  await record.run(["mv alpha/state alpha/lost", "arctic-agent restore alpha.backup --config alpha/agent.yaml"]);
  await record.start("alpha");
  record.say("After the agent is started:");
  await record.until("arctic cluster status --json | grep -q '\"converged\": true'");
  await record.run("arctic peers list");
  record.say(`To replace a broken host, restore its backup on the new one. Without a backup, [revoke the old peer](#remove-hosts) and invite the new
host. Redirect the services whose target was the old peer, and recreate those whose source it was.`);
}

async function leaving(record: Recorder): Promise<void> {
  record.say(`## Remove hosts

A working host can leave the cluster. Its services end, and its peer id cannot be used again. Services of other hosts that lead to it
stay and refuse traffic. Delete them, or redirect them: \`arctic services update NAME --target-peer PEER\`.`);
  await record.run("arctic peers remove-self --peer gamma --yes");
  record.say(`Revoke a host that is stolen or broken. All peers see the reason, and so does the host.`);
  await record.run(["arctic peers delete beta --reason 'stolen from rack 4' --yes", "arctic peers list --all"]);
  record.say(`A host that left or was revoked can come back as a new peer. As root, delete its keys and records, then run \`arctic join\` with a new
ticket:

\`\`\`sh
systemctl stop arctic-agent arctic-dataplane
arctic-dataplane --cleanup
rm -r /var/lib/arctic/agent /var/lib/arctic/dataplane
systemctl start arctic-dataplane arctic-agent
\`\`\`

To remove the last host, delete its state directory. Then remove the cluster from your configuration:`);
  await record.run(
    'arctic config delete-cluster $(arctic config list --json | sed -n \'s/.*"cluster_id": "\\(.*\\)".*/\\1/p\') --yes',
  );
}
