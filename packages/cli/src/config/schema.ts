import { choiceReader, integerReader, type Reader } from "@arctic/core/readers";
import * as z from "zod";

// A command uses each schema once or twice, so compiling it costs more time than it saves.
z.config({ jitless: true });

const id = (prefix: string) => z.string().regex(new RegExp(`^${prefix}_[0-9A-Z]{26}$`), `is not a ${prefix}_ id`);

const peer = z.looseObject({
  peer_id: id("peer"),
  name: z.string(),
  endpoints: z.array(z.string()),
  tls_fingerprint: z.string().regex(/^[0-9a-f]{64}$/, "is not a SHA-256 fingerprint in lower-case hex"),
  public_key: z.string().optional(),
});

const client = z.looseObject({
  client_id: id("cli"),
  client_secret: z.string().regex(/^sec_[A-Za-z0-9_-]{43}$/, "is not a sec_ secret"),
});

const cluster = client.extend({
  cluster_id: id("clu"),
  customer_id: id("cust"),
  name: z.string().optional(),
  license_root: z.string().optional(),
  default_peer: z.string().optional(),
  peers: z.array(peer),
});

/**
 * A schema for a preference. It avoids the API's `readBy`: every command reads the configuration, and loading the API
 * client would slow down the commands that do not need it.
 */
const preference = <T>(reader: Reader<T>) =>
  z
    .unknown()
    .transform((given, context) => {
      const read = reader(given);
      if (!read.ok) context.addIssue(read.problem);
      return read.ok ? read.value : z.NEVER;
    })
    .optional();

/** The preferences that `arctic config set` changes. */
export const preferencesSchema = z.looseObject({
  output_format: preference(choiceReader(["table", "json", "yaml"])),
  timeout: preference(integerReader(1, 3600)),
  cache_ttl: preference(integerReader(0, 604_800)),
  color: preference(choiceReader(["auto", "never"])),
});

/** The configuration file. Fields that this version does not know are kept. */
export const configSchema = z
  .looseObject({
    current_cluster: z.string().optional(),
    clusters: z.record(z.string(), cluster).default({}),
    license_operator: client.optional(),
    preferences: preferencesSchema.default({}),
  })
  .refine(({ current_cluster: current, clusters }) => current === undefined || Object.hasOwn(clusters, current), {
    message: "refers to a cluster that is not in clusters",
    path: ["current_cluster"],
  });
