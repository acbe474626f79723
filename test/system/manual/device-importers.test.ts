/**
 * Tests how NetworkManager's own importer (libnm) and wg-quick read the files of devices. Neither needs
 * a network for that.
 */
import { spawnSync } from "node:child_process";
import { copyFileSync } from "node:fs";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { type Office, startOffice } from "@arctic/testkit/cli/office.ts";
import koffi from "koffi";
import { afterAll, beforeAll, expect, test, vi } from "vitest";

/** `NM_CONNECTION_SERIALIZE_ALL` */
const ALL_SETTINGS = 0;

/** GLib aborts if the library is unloaded and loaded again, so it is loaded once. */
const libnm = loadLibnm();

function loadLibnm(): ReturnType<typeof koffi.load> | undefined {
  try {
    return koffi.load("libnm.so.0");
  } catch {
    return undefined;
  }
}

function missing(): string | undefined {
  // wg-quick asks for root before it reads a file.
  if (process.getuid?.() !== 0) return "not root";
  return libnm === undefined ? "libnm0 is not installed" : undefined;
}

/**
 * Imports a file as `nmcli connection import` does. Returns each section of the profile as text, or `undefined` if the
 * file is refused.
 */
function profileOf(path: string): Record<"ipv4" | "ipv6" | "wireguard", string> | undefined {
  if (libnm === undefined) throw new Error("libnm0 is not installed");
  const connection = libnm.func("void *nm_conn_wireguard_import(const char *, void *)")(path, null);
  if (connection === null) return undefined;
  const profile = libnm.func("void *nm_connection_to_dbus(void *, int)")(connection, ALL_SETTINGS);
  const section = (name: string): string => {
    const value = libnm.func("void *g_variant_lookup_value(void *, const char *, void *)")(profile, name, null);
    return libnm.func("const char *g_variant_print(void *, int)")(value, 0);
  };
  return { ipv4: section("ipv4"), ipv6: section("ipv6"), wireguard: section("wireguard") };
}

const isReadByWgQuick = (path: string): boolean => spawnSync("wg-quick", ["strip", path]).status === 0;

describeUnlessMissing(missing(), "the importers of Linux", () => {
  let office: Office;
  const add = (name: string, flags: string) =>
    office.founder.ok(`devices add ${name} --peer peer-0 ${flags} --out ${office.at(`${name}.conf`)}`);

  beforeAll(async () => {
    office = await startOffice(1);
    await office.founder.ok(
      "devices defaults --dns 10.1.0.53 --search-domains corp.example --endpoint vpn.example.com:443",
    );
    await vi.waitFor(() => add("split", "--address 10.213.0.7"), { timeout: 60_000 });
  });
  afterAll(() => office?.remove());

  test("a split tunnel keeps its address, resolver, search domain, MTU and routes", () => {
    const { ipv4, wireguard } = profileOf(office.at("split.conf")) ?? {};
    expect(ipv4).toContain("'address': <'10.213.0.7'>");
    expect(ipv4).toContain("'dns-search': <['corp.example']>");
    expect(ipv4).toMatch(/'dns(-data)?': </);
    expect(wireguard).toContain("'mtu': <uint32 1280>");
    expect(wireguard).toContain("'endpoint': <'vpn.example.com:443'>");
    expect(wireguard).toContain("'allowed-ips': <['10.1.0.0/16', '10.192.0.0/11']>");
    expect(isReadByWgQuick(office.at("split.conf"))).toBe(true);
  });

  test("a full tunnel keeps IPv6 on, so that ::/0 gets a route", async () => {
    await add("full", "--routes 0.0.0.0/0");
    const { ipv6, wireguard } = profileOf(office.at("full.conf")) ?? {};
    expect(ipv6).toContain("'method': <'manual'>");
    expect(wireguard).toContain("'allowed-ips': <['0.0.0.0/0', '::/0']>");
    expect(isReadByWgQuick(office.at("full.conf"))).toBe(true);
  });

  test("both refuse a long file name, and accept the name that the CLI proposes", async () => {
    const [, proposed = ""] = /wg-quick up \.\/(\S+)/.exec(await add("accounting-laptop", "--group staff")) ?? [];
    const long = office.at("accounting-laptop.conf");
    expect([profileOf(long), isReadByWgQuick(long)]).toEqual([undefined, false]);
    copyFileSync(long, office.at(proposed));
    expect(profileOf(office.at(proposed))).toBeDefined();
    expect(isReadByWgQuick(office.at(proposed))).toBe(true);
  });
});
