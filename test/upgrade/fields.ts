/** The checks of change sets, descriptions and expiring rules beside an agent that knows none of them. */

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { arcticOn } from "@arctic/testkit/cluster/operator.ts";
import type { MixedCluster } from "./device.ts";

type Cli = Pick<MixedCluster["arctic"], "text">;
type Host = { readonly name: string; readonly address: string };

export function expectFieldsBesideRelease({ world, arctic, upgraded, old }: MixedCluster): Promise<undefined> {
  const newCli = arcticOn(world, "backbone");
  return expectFields(newCli, arctic, upgraded, old, join(world.folder, "fields.json"));
}

export async function expectFields(
  newCli: Cli,
  oldCli: Cli,
  upgraded: Host,
  old: Host,
  path: string,
): Promise<undefined> {
  const at = ({ address }: Host) => ["--url", `https://${address}`];
  const rulesAt = async (host: Host) => {
    const { rules } = JSON.parse(await newCli.text("access", "list", "--json", ...at(host)));
    return (rules as Record<string, string>[]).filter(({ name }) => name?.startsWith("of-"));
  };
  const described = { name: "of-staff", from: "shop", to: "annex", ports: ["tcp/80"], description: "orders" };
  const expiring = { ...described, name: "of-support", expires_at: new Date(Date.now() + 3_600_000).toISOString() };
  const apply = (access: readonly object[], ...flags: string[]) => {
    // The old peer comes first, so the CLI has to look for an agent that takes change sets.
    const peers = [old, upgraded].map(({ name, address }) => ({ name, address }));
    const networks = [
      { name: "shop", cidr: "10.240.1.0/24", peer: upgraded.name, description: "front" },
      { name: "annex", cidr: "10.240.2.0/24", peer: old.name },
    ];
    writeFileSync(path, JSON.stringify({ version: "v1", peers, networks, access }));
    return newCli.text("compose", "apply", path, "--yes", ...flags);
  };

  await assert.rejects(apply([described, expiring], ...at(old)), /too old to know that field/);
  assert.deepEqual(await rulesAt(old), []);
  await apply([described], ...at(old));
  await apply([{ ...described, ports: ["tcp/81"] }, expiring]);
  assert.deepEqual(
    (await rulesAt(old)).map(({ name, ports, description }) => [name, ports, description]),
    [["of-staff", ["tcp/81"], undefined]],
  );
  for (const host of [upgraded, old])
    await assert.rejects(oldCli.text("access", "update", expiring.name, "--ports", "tcp/22", ...at(host)));
  assert.partialDeepStrictEqual(await rulesAt(upgraded), [
    { description: "orders" },
    { expires_at: expiring.expires_at },
  ]);

  for (const name of [described.name, expiring.name])
    await newCli.text("access", "delete", name, "--yes", ...at(upgraded));
  for (const name of ["shop", "annex"]) await newCli.text("networks", "delete", name, "--yes", ...at(upgraded));
}
