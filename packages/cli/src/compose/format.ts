import { foldedWord } from "@arctic/core/readers";
import { Document, isCollection, isMap, isNode, isScalar, isSeq } from "yaml";
import { parseYaml } from "../config/yaml-file.ts";
import { configFailure } from "../host/failure.ts";
import { expand } from "./expand.ts";
import type { ComposeValue } from "./export.ts";
import { asComposeFile } from "./read.ts";

/** Formats a compose file with a fixed field order and two-space indentation. Preserves comments and values. */
export function formatCompose(text: string, path: string): string {
  if (text.includes("\ufffd"))
    throw configFailure(`${path} is not UTF-8, so formatting would lose characters.`, "Save it as UTF-8.");
  const file = asComposeFile(path, () => parseYaml(text, "failsafe"));
  if (file.document.contents === null)
    throw configFailure(`${path} is empty, or has only comments.`, "arctic compose init writes an example.");
  // Expand the file only to detect duplicate fields and aliases without an anchor.
  asComposeFile(path, () => expand(file));
  return canonicalText(file.document);
}

export function composeText(value: ComposeValue): string {
  return canonicalText(new Document(value));
}

const FIELD_ORDER = [
  "<<",
  "version",
  "revision",
  "name",
  "person",
  "issuer",
  "client_id",
  "license",
  "server",
  "cidr",
  "as",
  "peer",
  "fallback_peer",
  "features",
  "peers",
  "networks",
  "device_range",
  "device_defaults",
  "failovers",
  "devices",
  "suspended",
  "delegated_groups",
  "sign_in",
  "blocks",
  "cluster_domain",
  "names",
  "domains",
  "access",
  "services",
  "group",
  "groups",
  "masquerade",
  "own_address",
  "own_prefix_length",
  "from",
  "to",
  "except",
  "reverse",
  "ports",
  "proxy",
  "description",
  "address",
  "network",
  "refused_ipv6",
  "keepalive_s",
  "public_key",
  "expires_at",
  "dns",
  "search_domains",
  "endpoint",
  "mtu",
  "addresses",
  "api_access",
  "dashboard",
  "relay",
  "source_peer",
  "target_peer",
  "transport_type",
  "fully_transparent",
  "follows_rules",
  "interface",
  "enabled",
  "ipv4",
  "ipv6",
  "parent",
  "qos",
  "bandwidth_limit_mbps",
  "routes",
  "priority",
  "weight",
  "source_cidr",
  "dest_cidr",
];

function canonicalText(document: Document): string {
  sortFields(document.contents);
  if (isMap(document.contents)) {
    document.contents.items.forEach((pair, index) => {
      // Put an empty line before each top-level list or mapping.
      if (isCollection(pair.value) && index > 0 && isScalar(pair.key)) pair.key.spaceBefore = true;
    });
  }
  return document.toString({ indent: 2, lineWidth: 0, flowCollectionPadding: true });
}

/**
 * Sorts the fields recursively, and returns true if the node contains an anchor. A mapping that contains an anchor
 * keeps its order, because an alias must follow its anchor.
 */
function sortFields(node: unknown): boolean {
  const children = isSeq(node) ? node.items : isMap(node) ? node.items.flatMap(({ key, value }) => [key, value]) : [];
  const hasAnchorBelow = children.map(sortFields).includes(true);
  const place = (pair: { key: unknown }) => {
    const at = isScalar(pair.key) ? FIELD_ORDER.indexOf(foldedWord(pair.key.value)) : -1;
    return at < 0 ? FIELD_ORDER.length : at;
  };
  if (isMap(node) && !hasAnchorBelow) node.items.sort((a, b) => place(a) - place(b));
  return hasAnchorBelow || (isNode(node) && node.anchor !== undefined);
}
