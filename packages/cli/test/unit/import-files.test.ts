import { describe, expect, test } from "vitest";
import { deviceFieldsFrom } from "../../src/devices/flags.ts";
import { readDeviceList } from "../../src/import/device-list.ts";
import { isServerFile, readServerFile } from "../../src/import/server-file.ts";

const key = (seed: number) => Buffer.alloc(32, seed).toString("base64");
const HEAD = `# Our server\n[Interface]\nPrivateKey = ${key(1)}\nListenPort = 51820\n`;
const body = (seed: number) => `PublicKey = ${key(seed)}\nAllowedIPs = 10.8.0.${seed}/32`;

describe("a server's file", () => {
  test.each([
    ["PiVPN", "### begin NAME ###\n[Peer]\nBODY\n### end NAME ###\n"],
    ["wg-easy", "\n# Client: NAME (0b1c-77)\n[Peer]\nBODY\n"],
    ["angristan's script", "\n### Client NAME\n[Peer]\nBODY\n"],
    ["Nyr's script", "# BEGIN_PEER NAME\n[Peer]\nBODY\n# END_PEER NAME\n"],
    ["wireguard-ui", "\n# ID:    c9\n# Name:    NAME\n# Email:  a@example.com\n[Peer]\nBODY\n"],
    ["a comment above", "\n# Laptops\n\n# NAME\n[peer]\nBODY\n"],
    ["wireguard-ui with notes", "\n# ID: c9\n# Name: NAME\n\n# Notes:\n# spare phone\n[Peer]\nBODY\n"],
    ["a comment above, without empty lines", "# NAME\n[Peer]\nBODY\n"],
    ["a comment below", "[Peer]\nBODY\n# NAME\n\n"],
    ["a comment below, without empty lines", "[Peer]\nBODY\n# NAME\n"],
    ["a field below", "[Peer]\nBODY\n# Name: NAME\n"],
    ["a comment beside", "[PEER] # NAME\nBODY\n"],
    ["a comment inside", "[Peer]\n\t# NAME\nBODY\n"],
    ["a comment with a key", `# ${key(9)}\n# NAME\n[Peer]\nBODY\n`],
    ["a former client", `# Name = gone\n#[Peer]\n#PublicKey = ${key(8)}\n# NAME\n[Peer]\nBODY\n`],
  ])("has its clients' names: %s", (_, form) => {
    const peers = ["anna", "ben"].map((name, at) => form.replaceAll("NAME", name).replace("BODY", body(at + 2)));
    expect(readServerFile(HEAD + peers.join("")).clients).toMatchObject([
      { label: "anna", allowedIps: ["10.8.0.2/32"] },
      { label: "ben", allowedIps: ["10.8.0.3/32"] },
    ]);
  });

  test("never gives a client its neighbour's name, wherever names, gaps and unnamed clients stand", () => {
    const names = ["anna", "ben", "carl"];
    const forms = ["# NAME\n[Peer]\nBODY\n", "[Peer]\nBODY\n# NAME\n", "[Peer]\n# NAME\nBODY\n"];
    for (const form of forms.flatMap((one) => [
      one,
      one.replace("NAME", "Name: NAME"),
      one.replace("NAME", "Client NAME"),
    ]))
      for (const gap of ["", "\n"])
        for (const unnamed of [undefined, ...names]) {
          const peers = names.map((name, at) =>
            (name === unnamed ? "[Peer]\nBODY\n" : form).replace("NAME", name).replace("BODY", body(at + 2)),
          );
          const text = HEAD + gap + peers.join(gap);
          const wrong = readServerFile(text).clients.filter(
            ({ label }, at) => label !== undefined && label !== names[at],
          );
          expect(wrong, text).toEqual([]);
        }
  });

  test.each([
    ["10.8.0.2", ["10.8.0.2/32"]],
    ["10.8.0.2 / 032,", ["10.8.0.2/32"]],
    ["FD00:0:0::0002/0128, ::ffff:10.8.0.2", ["fd00::2/128", "::ffff:a08:2/128"]],
    ["+10.8.0.2/32, 10.9.0.0/24, -10.9.0.0/24", ["10.8.0.2/32"]],
  ])("reads the addresses %s", (text, allowedIps) => {
    const file = `${HEAD}Address = 10.8.0.1/255.255.255.0 fd00::1/64\n[Peer]\nPublicKey = ${key(2)}\nAllowedIPs = ${text}`;
    expect(readServerFile(file)).toMatchObject({ addresses: ["10.8.0.1/24", "fd00::1/64"], clients: [{ allowedIps }] });
  });

  test.each([
    [
      `[NetDev]\nName=wg0\nKind=wireguard\n[WireGuard]\nPrivateKey=${key(1)}`,
      /line 1: .*systemd-networkd.*wg showconf/,
    ],
    [`config interface 'wg0'\n\toption proto 'wireguard'\n\toption private_key '${key(1)}'`, /line 2: .*OpenWrt/],
    [JSON.stringify({ server: { privateKey: key(1) }, clients: {} }, null, 2), /line 3: .*wg-easy.*wg0.conf/],
    [`[connection]\ntype=wireguard\n[wireguard]\nprivate-key=${key(1)}`, /line 3: .*NetworkManager/],
    [
      `${HEAD}Address = 10.8.0.2/24\n[Peer]\nPublicKey = ${key(2)}\nEndpoint = a:1\nAllowedIPs = 10.8.0.0/24`,
      /line 8: .*client's file/,
    ],
  ])("names the other format %#", (text, message) => {
    expect(() => isServerFile(text) && readServerFile(text)).toThrow(message);
  });

  test.each([
    [`${HEAD}[Peer]\n${body(2)}, 010.8.0.0/16`, "line 7: AllowedIPs"],
    [HEAD.replace(/Listen.*/, ""), "line 2: [Interface] has no ListenPort"],
    [HEAD.replace(key(1), key(1).slice(1)), "line 3: PrivateKey is not"],
    [`${HEAD}${key(1)}`, "line 5: expected"],
    [`${HEAD}Jc = 4`, "line 5: WireGuard has no setting Jc"],
    [`${HEAD}[Peer]\n${body(2)}\n${body(3)}`, "line 8: the section has a second PublicKey"],
    [`${HEAD}[Peer]\n${body(2)}\n[Peer]\n${body(2)}`, "line 8: this peer has the key of the peer in line 5"],
    [`${HEAD}[Peer]\n${body(2)}, 10.300.0.0/16`, "line 7: AllowedIPs"],
    [HEAD + "[Peer]\n".repeat(5_001), "more than 5000 devices"],
  ])("names mistake %# without a secret", (text, message) => {
    expect(() => readServerFile(text)).toThrow(message);
    expect(() => readServerFile(text)).not.toThrow(key(1).slice(4, 20));
  });
});

describe("a list of devices", () => {
  test.each([
    'name,group\nanna,"a,b"\nben',
    "sep=;\nStaff, March;\n;\nDevice Name;GROUPS;\nAnna;a,b;\n\nBEN;;\n",
    "group\tname\na,b\tanna\n\tben\n",
    '# new\n"Name" | "Group"\n anna | a,b\n"ben"|""',
  ])("reads %j", (text) => {
    expect(readDeviceList(text).rows.map(({ name, flags }) => [name, flags])).toEqual([
      ["anna", { group: ["a,b"] }],
      ["ben", {}],
    ]);
  });

  test.each([
    "anna\nben",
    "Anna\nBen",
    "ANNA\n\nBEN\n\n",
    "New laptops\n\nanna\n\nben,\n",
    "Staff\nName\nanna\nben",
    "Staff\n\nName\nAnna\nBen",
    'name,note\nanna,"two\nlines"\nben',
    'name\nanna\n# carl, "the new one"\nben',
  ])("reads the names in %j", (text) => {
    expect(readDeviceList(text).rows.map(({ name }) => name)).toEqual(["anna", "ben"]);
  });

  test("reads addresses and dates as spreadsheets write them, unless day and month can be confused", () => {
    const fieldsOf = (cells: string) =>
      deviceFieldsFrom(readDeviceList(`name;address;expires\na;${cells}`).rows[0]?.flags ?? {}, []);
    for (const date of ["31/03/2097", "31.3.2097", "3/31/2097"])
      expect(fieldsOf(`10.213.0.9/32;${date}`)).toEqual(fieldsOf("10.213.0.9;2097-03-31"));
    expect(fieldsOf(";04/04/2097")).toEqual(fieldsOf(";2097-04-04"));
    for (const date of ["01/02/2097", "1/11/2097", "31/03/97"])
      expect(() => fieldsOf(`;${date}`)).toThrow("write the year first");
    expect(() => fieldsOf(";31/02/2097")).toThrow("not a valid date");
    expect(() => fieldsOf("10.213.0.9/24;")).toThrow("--address");
  });

  test("says which lines it skips, and that a first line is a device", () => {
    expect(readDeviceList("name\nanna\n\nben").notes).toEqual([]);
    expect(readDeviceList("New laptops\n\nanna\n#N/A\nben").notes).toEqual([
      expect.stringMatching(/Skipped.*line 1.*line 4/),
      expect.stringContaining("a device too: anna"),
    ]);
  });

  test.each(["User\nAnna", "username\nanna", "Geräte\nAnna", "Column1\nPC1", "Kollege\nanna", "Berlin\n\nAnna\nBen"])(
    "asks whether %j begins with a heading, and obeys either answer",
    (text) => {
      expect(() => readDeviceList(text)).toThrow(/line 1: ".*" may be a heading or a device/);
      const rows = text.split(/\n+/).length;
      expect(readDeviceList(text.replace(/.*/, "name")).rows).toHaveLength(rows - 1);
      expect(readDeviceList(`name\n${text.replace("ä", "ae")}`).rows).toHaveLength(rows);
    },
  );

  test.each([
    ["anna\n\nAnna", "line 3: anna is also in line 1"],
    ["anna\nBen Öz", "line 2: the device's name is not a name"],
    ["name,expirse\nanna,30d", 'line 1: the column "expirse"'],
    ["anna,staff", "line 1: no column has the heading name"],
    ["User;Team\nanna;staff", "line 1: no column has the heading name"],
    ["name,group\nanna,a,b", "line 2: a cell has no heading"],
    ["anna\nben\ndevice\ncarl", "line 1: the row may be a title or a device"],
    ["Anna\nName\nOtto", "line 1: the row may be a title or a device"],
    ["Anna,staff\nName,Group\notto,staff", "line 1: the row may be a title or a device"],
    ["name,group\nanna,staff\nName,Group\nben,staff", "line 3: the row repeats the headings"],
    ["note,name\n#12,anna\n,ben", "line 2: the row may be a comment or a device"],
    ['name,note\nanna,"new\nben,\ncarl,13"', "line 2: a quoted cell continues to line 4"],
    ["name\nanna\nTotal", "line 3: total may be a sum or a device"],
    ['name\nanna\n\n"ben\ncarl', "line 4: a quotation mark"],
    ["name\n", "no devices"],
    ["a\n".repeat(5_001), "more than 5000"],
  ])("names mistake %#", (text, message) => {
    expect(() => readDeviceList(text)).toThrow(message);
  });
});
