import * as Args from "@oclif/core/args";
import { type Config, type KnownCluster, pickCluster } from "../../config/config.ts";
import { configPathOf, readConfig, writeConfig } from "../../config/config-file.ts";
import { preferencesSchema } from "../../config/schema.ts";
import { configFailure, usageFailure } from "../../host/failure.ts";
import { BaseCommand } from "../../oclif/base-command.ts";

export default class ConfigSet extends BaseCommand {
  static override summary = "Set a preference, or the name or default peer of a cluster.";
  static override description =
    "Preferences: output_format (table, json, yaml), timeout and cache_ttl (seconds), color (auto, never). Fields of the " +
    "current cluster: name, default_peer (name or id of a configured peer). For another cluster, write CLUSTER.name.";
  static override examples = [
    "arctic config set output_format json",
    "arctic config set name production",
    "arctic config set production.default_peer alpha",
  ];
  static override args = {
    key: Args.string({ required: true, ignoreStdin: true, description: "The setting to change." }),
    value: Args.string({ required: true, ignoreStdin: true, description: "The new value." }),
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(ConfigSet);
    const path = configPathOf(flags);
    const config = readConfig(path);
    const isPreference = Object.hasOwn(preferencesSchema.shape, args.key);
    writeConfig(path, (isPreference ? withPreference : withClusterField)(config, args.key, args.value));
    this.print(flags, { [args.key]: args.value }, () => `${args.key} is now ${args.value}.`);
  }
}

function withPreference(config: Config, key: string, value: string): Config {
  const checked = preferencesSchema.safeParse({ [key]: value });
  if (!checked.success) throw usageFailure(`${key}: "${value}" ${checked.error.issues[0]?.message}.`);
  return { ...config, preferences: { ...config.preferences, ...checked.data } };
}

function withClusterField(config: Config, key: string, value: string): Config {
  const dot = key.lastIndexOf(".");
  const field = key.slice(dot + 1);
  if (field !== "name" && field !== "default_peer")
    throw usageFailure(`there is no setting "${key}".`, "arctic config set --help lists the settings.");
  const clusterId = dot < 0 ? config.current_cluster : pickCluster(config, key.slice(0, dot));
  const cluster = clusterId === undefined ? undefined : config.clusters[clusterId];
  if (clusterId === undefined || cluster === undefined)
    throw configFailure("there is no current cluster.", "Choose one with arctic config use, or write CLUSTER.name.");
  const changed =
    field === "name" ? { ...cluster, name: value } : { ...cluster, default_peer: peerIdIn(cluster, value) };
  return { ...config, clusters: { ...config.clusters, [clusterId]: changed } };
}

function peerIdIn(cluster: KnownCluster, text: string): string {
  const [found, another] = cluster.peers.filter((peer) => peer.peer_id === text || peer.name === text);
  if (found !== undefined && another !== undefined)
    throw usageFailure(
      `several configured peers are named "${text}".`,
      `Use an id: ${found.peer_id}, ${another.peer_id}`,
    );
  if (found !== undefined) return found.peer_id;
  throw usageFailure(
    `the cluster ${cluster.cluster_id} has no configured peer "${text}".`,
    `Configured peers: ${cluster.peers.map((peer) => peer.name).join(", ")}`,
  );
}
