import { agoText } from "@arctic/client/portable";
import { DEFAULT_CACHE_TTL_SECONDS } from "../../config/config.ts";
import { configPathOf, readConfig } from "../../config/config-file.ts";
import { environmentOf } from "../../host/environment.ts";
import { BaseCommand } from "../../oclif/base-command.ts";
import { readNames } from "../../session/name-cache.ts";
import { table } from "../../view/table.ts";

export default class CacheStatus extends BaseCommand {
  static override summary = "Show the age of the names that shell completion offers.";
  static override description =
    "arctic peers list and arctic services list update the names when they are older than cache_ttl (default: 3600 s). " +
    "arctic cache refresh updates them at once.";
  static override examples = ["arctic cache status"];

  async run(): Promise<void> {
    const { flags } = await this.parse(CacheStatus);
    const config = readConfig(configPathOf(flags));
    const { cacheDirectory } = environmentOf();
    const now = Date.now();
    const ttlMs = (config.preferences.cache_ttl ?? DEFAULT_CACHE_TTL_SECONDS) * 1000;
    const caches = Object.values(config.clusters).map(({ cluster_id, name }) => {
      const names = readNames(cacheDirectory, cluster_id);
      return {
        cluster_id,
        name,
        refreshed_at: names?.refreshed_at,
        stale: names === undefined || now - Date.parse(names.refreshed_at) > ttlMs,
        peers: names?.peers.length ?? 0,
        services: names?.services.length ?? 0,
      };
    });
    this.print(flags, { directory: cacheDirectory, ttl_seconds: ttlMs / 1000, caches }, () =>
      caches.length === 0
        ? "No clusters are configured."
        : table(
            [
              { head: "cluster", cell: (cache) => cache.name ?? cache.cluster_id },
              { head: "refreshed", cell: (cache) => agoText(cache.refreshed_at, now) },
              { head: "stale", cell: (cache) => (cache.stale ? "yes" : "no") },
              { head: "peers", cell: (cache) => String(cache.peers), align: "right" },
              { head: "services", cell: (cache) => String(cache.services), align: "right" },
            ],
            caches,
          ),
    );
  }
}
