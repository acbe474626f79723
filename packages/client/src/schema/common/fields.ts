import {
  type ClientId,
  type ClusterId,
  type CustomerId,
  isId,
  type LicenseId,
  type PeerId,
  type ServiceId,
} from "@arctic/core";
import {
  choiceReader,
  hostPortReader,
  integerReader,
  momentReader,
  type Reader,
  readBoolean,
  readNetwork,
} from "@arctic/core/readers";
import * as z from "zod";

/** Fields that several resources share. */

export const peerId = z.custom<PeerId>((value) => isId("peer", value), "not a peer_ id");
export const serviceId = z.custom<ServiceId>((value) => isId("svc", value), "not a svc_ id");
export const clusterId = z.custom<ClusterId>((value) => isId("clu", value), "not a clu_ id");
export const clientId = z.custom<ClientId>((value) => isId("cli", value), "not a cli_ id");
export const licenseId = z.custom<LicenseId>((value) => isId("lic", value), "not a lic_ id");
export const customerId = z.custom<CustomerId>((value) => isId("cust", value), "not a cust_ id");

/** RFC 3339 UTC. */
export const instant = z.string();
export const name = z.string().min(1).max(128);
export const description = z.string().max(1024);
/** Ed25519, 32 bytes, base64url. */
export const publicKey = base64urlOf32Bytes();
/** 32 bytes, such as a secret or a SHA-256, base64url. */
export const bytes32 = base64urlOf32Bytes();
/** A root that may sign licenses of one customer. */
export const licenseRoot = z.strictObject({
  key_id: z.string().min(1).max(64),
  public_key: publicKey,
  customer_id: customerId,
});
/** SHA-256 of a DER certificate, lower-case hex without colons. */
export const tlsFingerprint = z.string().regex(/^[0-9a-f]{64}$/, "not a SHA-256 in lower-case hex");

/** `host:port`; an IPv6 host in brackets. */
export const address = readBy(hostPortReader(8080), z.string().max(262));

/** A network without host bits. */
export const cidr = readBy(readNetwork, z.string(), "INVALID_CIDR");

export const apiAccess = choice(["full", "internal"]);

export const yesOrNo = readBy(readBoolean, z.boolean());

/** A page holds at most 1,000 items. `cursor` is the `next_cursor` of the previous page. */
export const pageQuery = {
  limit: integer(1, 1000).optional(),
  cursor: z.string().max(256).optional(),
};
export const nextCursor = z.string().optional();

/** A boolean in a query string. */
export const queryFlag = choice(["true", "false"], {
  yes: "true",
  on: "true",
  1: "true",
  no: "false",
  off: "false",
  0: "false",
});

/**
 * A field that accepts every spelling that the reader accepts. `canonical` describes the parsed result, for types and
 * for OpenAPI. `code` is the API's error code for an invalid value.
 */
export function readBy<T>(reader: Reader<T>, canonical: z.ZodType<NoInfer<T>>, code?: string): z.ZodType<T> {
  return z.preprocess((given, context) => {
    if (given === undefined) return given;
    const read = reader(given);
    if (read.ok) return read.value;
    context.addIssue({ code: "custom", message: read.problem, params: { code }, continue: false });
    return z.NEVER;
  }, canonical);
}

/**
 * A point in time in a query, such as `24h`, `yesterday` or a time with an offset. The result is RFC 3339 in UTC. The
 * agent does not know the caller's time zone, so days are in UTC.
 */
export function momentQuery(use: "since" | "until"): z.ZodType<string> {
  return readBy((given) => {
    // A query string turns an unescaped + into a space.
    const text = typeof given === "string" ? given.replace(/(T[\d:.]{5,18}) (\d\d:\d\d)$/, "$1+$2") : given;
    return momentReader(use, { now: Date.now() })(text);
  }, z.string());
}

export function integer(least: number, most: number): z.ZodType<number> {
  return readBy(integerReader(least, most), z.int().min(least).max(most));
}

export function choice<const T extends string>(
  words: readonly T[],
  synonyms?: Readonly<Record<string, NoInfer<T>>>,
): z.ZodType<T> {
  return readBy(choiceReader(words, synonyms), z.enum(words) as z.ZodType as z.ZodType<T>);
}

function base64urlOf32Bytes() {
  return z.string().regex(/^[A-Za-z0-9_-]{43}$/, "not 32 bytes in base64url");
}
