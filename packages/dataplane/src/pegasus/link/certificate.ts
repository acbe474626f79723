import { createHash, generateKeyPairSync, randomBytes, sign, X509Certificate } from "node:crypto";
import { addressToBytes, parseAddress } from "../../base/addresses/cidr.ts";

/** A key and its self-signed certificate, for Pegasus and for the agent. Peers pin the certificate by its hash. */
export interface TlsIdentity {
  /** PKCS #8, PEM. Secret. */
  readonly privateKey: string;
  /** X.509, PEM. */
  readonly certificate: string;
  /** SHA-256 of the DER certificate, lower-case hex. */
  readonly tlsFingerprint: string;
}

/**
 * Creates a P-256 key and a certificate that does not expire. Peers stop accepting it when the host's peer record names
 * another certificate. Other clients verify it by `names`, the host's names and IP addresses.
 */
export function createTlsIdentity(names: readonly string[] = []): TlsIdentity {
  const pair = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const publicKey = pair.publicKey.export({ type: "spki", format: "der" });
  const body = certificateBody(publicKey, names);
  const signature = sign("sha256", body, { key: pair.privateKey, dsaEncoding: "der" });
  const der = sequence(body, ECDSA_WITH_SHA256, tagged(0x03, Buffer.from([0]), signature));
  return {
    privateKey: pair.privateKey.export({ type: "pkcs8", format: "pem" }).toString(),
    certificate: new X509Certificate(der).toString(),
    tlsFingerprint: fingerprintOf(der),
  };
}

/** SHA-256 in lower-case hex. */
export function fingerprintOf(der: Uint8Array): string {
  return createHash("sha256").update(der).digest("hex");
}

/** ecdsa-with-SHA256, RFC 5758. */
const ECDSA_WITH_SHA256 = Buffer.from("300a06082a8648ce3d040302", "hex");
/** In the past, for peers whose clocks are slow. */
const NOT_BEFORE = "200101000000Z";
/** RFC 5280 section 4.1.2.5: no well-defined end. */
const NOT_AFTER = "99991231235959Z";

/** TBSCertificate of RFC 5280, version 3. Its only extension is the subject's alternative names. */
function certificateBody(publicKey: Buffer, names: readonly string[]): Buffer {
  // DER integers are signed. The first byte makes the serial number positive and keeps its length.
  const serialNumber = Buffer.from([0x40, ...randomBytes(15)]);
  // Give each certificate a unique name, because OpenSSL looks up a trusted certificate by name and takes the first
  // match.
  const text = `arctic ${serialNumber.toString("hex")}`;
  const commonName = sequence(Buffer.from("0603550403", "hex"), tagged(0x0c, Buffer.from(text)));
  const name = sequence(tagged(0x31, commonName));
  const validity = sequence(tagged(0x17, Buffer.from(NOT_BEFORE)), tagged(0x18, Buffer.from(NOT_AFTER)));
  const version = tagged(0xa0, Buffer.from("020102", "hex"));
  const extensions = names.length === 0 ? [] : [tagged(0xa3, sequence(alternativeNames(names)))];
  const head = [version, tagged(0x02, serialNumber), ECDSA_WITH_SHA256, name, validity, name, publicKey];
  return sequence(...head, ...extensions);
}

/** RFC 5280 section 4.2.1.6. */
function alternativeNames(names: readonly string[]): Buffer {
  const general = names.map((name) => {
    const address = parseAddress(name);
    return address === undefined
      ? tagged(0x82, Buffer.from(name, "ascii"))
      : tagged(0x87, Buffer.from(addressToBytes(address)));
  });
  return sequence(Buffer.from("0603551d11", "hex"), tagged(0x04, sequence(...general)));
}

function sequence(...parts: readonly Buffer[]): Buffer {
  return tagged(0x30, ...parts);
}

/** One DER element (X.690): tag, length, content. */
function tagged(tag: number, ...parts: readonly Buffer[]): Buffer {
  const content = Buffer.concat(parts);
  const { length } = content;
  const head = length < 0x80 ? [length] : length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff];
  return Buffer.concat([Buffer.from([tag, ...head]), content]);
}
