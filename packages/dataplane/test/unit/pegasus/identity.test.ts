import { createPrivateKey, X509Certificate } from "node:crypto";
import { chmodSync, mkdtempSync, readdirSync, renameSync, rmSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { createTlsIdentity, fingerprintOf } from "../../../src/pegasus/link/certificate.ts";
import { openLinkIdentity } from "../../../src/pegasus/workers/identity-store.ts";

let folder = "";
beforeEach(() => {
  folder = mkdtempSync(path.join(tmpdir(), "pegasus-identity-"));
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

describe("a link certificate", () => {
  test("is self-signed with a P-256 key, does not expire, and has the SHA-256 of its DER as fingerprint", () => {
    const { privateKey, certificate, tlsFingerprint } = createTlsIdentity();
    const parsed = new X509Certificate(certificate);
    expect(parsed.verify(parsed.publicKey)).toBe(true);
    expect(parsed.checkPrivateKey(createPrivateKey(privateKey))).toBe(true);
    expect(parsed.publicKey.asymmetricKeyDetails?.namedCurve).toBe("prime256v1");
    expect(parsed.validTo).toContain("9999");
    expect(parsed.fingerprint256.replaceAll(":", "").toLowerCase()).toBe(tlsFingerprint);
    expect(fingerprintOf(parsed.raw)).toBe(tlsFingerprint);
  });

  test("is new each time, and valid for hosts whose clocks are slow", () => {
    expect(new X509Certificate(createTlsIdentity().certificate).validFrom).toContain("2020");
    expect(createTlsIdentity().tlsFingerprint).not.toBe(createTlsIdentity().tlsFingerprint);
  });
});

describe("the link identity of a host", () => {
  const inFolder = (name: string) => path.join(folder, "state", name);
  const open = () => openLinkIdentity(path.join(folder, "state"));

  test("is created once, readable only by its owner, and used again at the next start", async () => {
    const first = await open();
    expect((await open()).tlsFingerprint).toBe(first.tlsFingerprint);
    expect(statSync(inFolder("pegasus.key")).mode & 0o777).toBe(0o600);
    expect(statSync(path.join(folder, "state")).mode & 0o777).toBe(0o700);
    expect(readdirSync(path.join(folder, "state")).toSorted()).toEqual(["pegasus.crt", "pegasus.key"]);
  });

  test("is created again if the first start was interrupted before it wrote the key", async () => {
    const first = await open();
    rmSync(inFolder("pegasus.key"));
    expect((await open()).tlsFingerprint).not.toBe(first.tlsFingerprint);
  });

  test.each<[string, RegExp, () => void]>([
    ["others may read the key", /mode 640.*chmod 600/, () => chmodSync(inFolder("pegasus.key"), 0o640)],
    ["the folder is open to others", /chmod 700/, () => chmodSync(path.join(folder, "state"), 0o755)],
    ["the key file contains no key", /holds no private key/, () => writeFileSync(inFolder("pegasus.key"), "nonsense")],
    [
      "the certificate file contains no certificate",
      /holds no certificate/,
      () => writeFileSync(inFolder("pegasus.crt"), "nonsense"),
    ],
    ["the certificate is missing", /is missing/, () => rmSync(inFolder("pegasus.crt"))],
    [
      "the certificate belongs to another key",
      /is not the key of/,
      () => writeFileSync(inFolder("pegasus.crt"), createTlsIdentity().certificate),
    ],
    [
      "the key is a symbolic link",
      /symbolic link/,
      () => {
        renameSync(inFolder("pegasus.key"), path.join(folder, "elsewhere"));
        symlinkSync(path.join(folder, "elsewhere"), inFolder("pegasus.key"));
      },
    ],
  ])("is refused if %s", async (_, reason, change) => {
    await open();
    change();
    await expect(open()).rejects.toThrow(reason);
  });
});
