import { createServiceSchema, readBy, routeInputSchema, sizeProblemOfNew, updatePeerSchema } from "@arctic/client";
import { LIMITS, parseCidr } from "@arctic/core";
import { choiceReader, foldedWord, hostPortReader, readBoolean } from "@arctic/core/readers";
import * as z from "zod";
import { type Issue, predicateOf } from "../config/yaml-issue.ts";
import { withName } from "../session/pick.ts";
import { accessIssues, accessSectionsSchema, withShortNames } from "./policy/schema.ts";

// Fields that become part of a request use the API's own schemas, so a valid file produces valid requests.
const api = createServiceSchema.shape;
const name = api.name.unwrap().refine((text) => !/\p{Surrogate}/u.test(text), "has an unpaired surrogate");
const address = readBy(hostPortReader(8080), z.string());
const yesOrNo = readBy(readBoolean, z.boolean());

const routeSchema = routeInputSchema
  .extend({ priority: routeInputSchema.shape.priority.default(0) })
  .refine((route) => route.source_cidr !== undefined || route.dest_cidr !== undefined, "needs source_cidr or dest_cidr")
  .refine(
    ({ source_cidr, dest_cidr }) =>
      source_cidr === undefined ||
      dest_cidr === undefined ||
      parseCidr(source_cidr)?.family === parseCidr(dest_cidr)?.family,
    "mixes IPv4 and IPv6",
  );

const interfaceSchema = z.strictObject({
  enabled: yesOrNo,
  ipv4: api.desired_ipv4_cidr,
  ipv6: api.desired_ipv6_cidr,
  parent: api.interface_parent,
});

const serviceSchema = z
  .strictObject({
    name,
    source_peer: name,
    target_peer: name,
    transport_type: readBy(choiceReader(["tcp", "kcp"]), z.enum(["tcp", "kcp"])).default("tcp"),
    fully_transparent: yesOrNo.default(false),
    /** If omitted, a new service follows the rules, and an existing service keeps its setting. */
    follows_rules: yesOrNo.optional(),
    interface: interfaceSchema.optional(),
    qos: z.strictObject({ bandwidth_limit_mbps: api.bandwidth_limit_mbps }).optional(),
    routes: z
      .array(routeSchema)
      .max(LIMITS.routesPerService, "has too many routes for one service: move some to another one")
      .default([]),
  })
  .refine(
    (service) => service.interface?.enabled === true || service.routes.length > 0,
    "needs an enabled interface or a route",
  )
  .refine((service) => !service.fully_transparent || service.interface?.enabled === true, {
    message: "needs an enabled interface",
    path: ["fully_transparent"],
  });

const peerSchema = z.strictObject({
  name,
  description: updatePeerSchema.shape.description,
  address,
  /** The addresses that the peer announces, if they differ from `address` alone. `auto` leaves them to the peer. */
  addresses: z
    .preprocess((given, context) => {
      if (Array.isArray(given) && given.length === 0) context.addIssue("is empty: list an address, or write auto");
      return foldedWord(given) === "auto" ? [] : given;
    }, z.array(address).max(16))
    .transform((list) => (list.length === 0 ? ("auto" as const) : list))
    .optional(),
  api_access: updatePeerSchema.shape.api_access,
  dashboard: yesOrNo.optional(),
  relay: yesOrNo.optional(),
});

/** The release check records its keys. */
export const fileSchema = z.strictObject({
  version: z
    .string()
    .regex(/^v?1$/i, "must be v1. If a newer version of arctic wrote this file, use that version")
    .transform(() => "v1" as const),
  /** The revision of the cluster from which the file was exported. */
  revision: z.iso.datetime().optional(),
  license: z.string().min(1).optional(),
  server: z
    .strictObject({
      peer: name.optional(),
      fallback_peer: name.optional(),
      features: z.strictObject({ webui: yesOrNo.optional(), stun: yesOrNo.optional() }).optional(),
    })
    .optional(),
  peers: z.array(peerSchema).min(1, "needs at least one peer"),
  ...accessSectionsSchema.shape,
  services: z.array(serviceSchema).default([]),
});

/** A compose file, with defaults filled in. */
export type Compose = z.infer<typeof fileSchema> & {
  /** Present if the file has no section `services`. */
  readonly omitsServices?: true;
};
export type ComposePeer = Compose["peers"][number];
export type ComposeService = Compose["services"][number];

/** Checks a parsed compose file. Returns all issues if there are any. */
export function checkCompose(
  value: unknown,
  isGroup: (name: string) => boolean = () => false,
): { compose: Compose } | { issues: readonly Issue[] } {
  const parsed = fileSchema.safeParse(value, { error: predicateOf });
  if (!parsed.success) {
    return { issues: parsed.error.issues };
  }
  const compose = withShortNames(withPeersAsListed(parsed.data));
  const issues = [...referenceIssues(compose), ...limitIssues(compose), ...accessIssues(compose, isGroup)];
  return issues.length === 0 ? { compose } : { issues };
}

/** The fields of the request that creates the service, without its peers. */
export function serviceFields(service: ComposeService) {
  return {
    name: service.name,
    transport_type: "tcp" as const,
    requires_interface: service.interface?.enabled ?? false,
    desired_ipv4_cidr: service.interface?.ipv4,
    desired_ipv6_cidr: service.interface?.ipv6,
    interface_parent: service.interface?.parent,
    fully_transparent: service.fully_transparent,
    follows_rules: service.follows_rules,
    bandwidth_limit_mbps: service.qos?.bandwidth_limit_mbps ?? 0,
    routes: service.routes,
  };
}

/** Normalizes each reference to a peer to the spelling in the `peers` list. */
function withPeersAsListed(compose: Compose): Compose {
  const known = new Map(compose.peers.map(({ name }) => [name, name]));
  const listed = (name: string): string => {
    if (known.has(name)) return known.get(name) ?? name;
    const [found, another] = withName(compose.peers, name);
    known.set(name, found === undefined || another !== undefined ? name : found.name);
    return listed(name);
  };
  const { server } = compose;
  return {
    ...compose,
    ...(server && {
      server: {
        ...server,
        peer: server.peer && listed(server.peer),
        fallback_peer: server.fallback_peer && listed(server.fallback_peer),
      },
    }),
    ...(compose.networks && { networks: compose.networks.map((one) => ({ ...one, peers: one.peers.map(listed) })) }),
    ...(compose.failovers && { failovers: compose.failovers.map((one) => ({ ...one, peers: one.peers.map(listed) })) }),
    ...(compose.devices && { devices: compose.devices.map((one) => ({ ...one, peer: listed(one.peer) })) }),
    services: compose.services.map((service) => ({
      ...service,
      source_peer: listed(service.source_peer),
      target_peer: listed(service.target_peer),
    })),
  };
}

function referenceIssues(compose: Compose): Issue[] {
  const peers = new Set(compose.peers.map((peer) => peer.name));
  const unknown = (path: PropertyKey[], peer: string | undefined): Issue[] =>
    peer === undefined || peers.has(peer) ? [] : [{ path, message: `is "${peer}", which is not among peers` }];
  const { server } = compose;
  return [
    ...repeated(compose.peers.map((peer) => peer.name)).map((index) => ({
      path: ["peers", index, "name"],
      message: "is used twice",
    })),
    // Branches behind NAT can have the same private address. An export gives them `addresses`.
    ...repeated(compose.peers.map((peer, at) => (peer.addresses === undefined ? peer.address : String(at)))).map(
      (index) => ({
        path: ["peers", index, "address"],
        message: "is used twice",
      }),
    ),
    ...(["networks", "failovers", "devices", "names", "domains", "access", "services"] as const).flatMap((section) =>
      repeated(compose[section]?.map(({ name }) => name) ?? []).map((index) => ({
        path: [section, index, "name"],
        message: "is used twice",
      })),
    ),
    ...(compose.networks ?? []).flatMap(({ peers }, index) =>
      peers.flatMap((peer) => unknown(["networks", index, "peer"], peer)),
    ),
    ...(compose.failovers ?? []).flatMap(({ peers }, index, all) =>
      peers.flatMap((peer) => {
        const path = ["failovers", index, "peers"];
        const other = all.slice(0, index).find((one) => one.peers.includes(peer));
        return other ? [{ path, message: `has ${peer}, which is in the failover ${other.name}` }] : unknown(path, peer);
      }),
    ),
    ...(compose.devices ?? []).flatMap(({ peer }, index) => unknown(["devices", index, "peer"], peer)),
    ...(compose.sign_in?.gateways ?? []).flatMap(({ peer }, index) =>
      unknown(["sign_in", "gateways", index, "peer"], peer),
    ),
    ...unknown(["server", "peer"], server?.peer),
    ...unknown(["server", "fallback_peer"], server?.fallback_peer),
    ...(server?.peer !== undefined && server.peer === server.fallback_peer
      ? [{ path: ["server", "fallback_peer"], message: "must differ from peer" }]
      : []),
    ...compose.services.flatMap((service, index) => [
      ...unknown(["services", index, "source_peer"], service.source_peer),
      ...unknown(["services", index, "target_peer"], service.target_peer),
      ...(service.source_peer === service.target_peer
        ? [{ path: ["services", index, "target_peer"], message: "must differ from source_peer" }]
        : []),
    ]),
  ];
}

/** Checks the number and the size of the services against the record limits. */
function limitIssues({ services }: Compose): Issue[] {
  const countByPeer = new Map<string, number>();
  return services.flatMap((service, index) => {
    const count = (countByPeer.get(service.source_peer) ?? 0) + 1;
    countByPeer.set(service.source_peer, count);
    const message =
      count === LIMITS.servicesPerPeer + 1
        ? `exceeds the limit: a peer is the source of at most ${LIMITS.servicesPerPeer} services`
        : sizeProblemOfNew(serviceFields(service));
    return message === undefined ? [] : [{ path: ["services", index], message }];
  });
}

/** Returns the indexes of values that also occur earlier in the list. */
function repeated(values: readonly string[]): number[] {
  const firstAt = new Map(values.map((value, index) => [value, index] as const).reverse());
  return values.flatMap((value, index) => (firstAt.get(value) === index ? [] : [index]));
}
