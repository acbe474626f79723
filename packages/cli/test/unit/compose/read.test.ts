import { describe, expect, test } from "vitest";
import { TEMPLATE } from "../../../src/commands/compose/init.ts";
import { formatCompose } from "../../../src/compose/format.ts";
import { parseCompose } from "../../../src/compose/read.ts";

const HEAD = `version: v1
peers:
  - name: alpha
    address: 10.0.0.1:8080
  - name: beta
    address: "[fd00::2]:8080"
`;

describe("a compose file", () => {
  test("with 150,000 mistakes is refused with the first of them", () => {
    const text = `${HEAD}access: [${"1,".repeat(150_000)}]`;
    // Whether all of them can be counted depends on the size of the stack.
    expect(() => parseCompose(text, "f")).toThrow(
      /^(150000|more than \d+) mistakes:\n.*access\[0\] must be of type object/,
    );
  });

  test("is filled with defaults", () => {
    const { services } = parseCompose(
      `${HEAD}services: [{name: s, source_peer: alpha, target_peer: beta, routes: [{dest_cidr: fd00::/48}]}]`,
      "f",
    );
    expect(services).toEqual([
      {
        name: "s",
        source_peer: "alpha",
        target_peer: "beta",
        transport_type: "tcp",
        fully_transparent: false,
        routes: [{ priority: 0, dest_cidr: "fd00::/48" }],
      },
    ]);
  });

  test.each([
    ["version: v1\npeers: []", "f:2:1: peers needs at least one peer"],
    ["version: v2\npeers: [{name: a, address: a}]", "f:1:10: version must be v1"],
    ["version: v1\npeers: [{name: a}]", "f:2:9: peers[0].address is missing"],
    ["version: v1\ncolour: red\npeers: [{name: a, address: a}]", 'the file has an unknown field: "colour"'],
    ["version: v1\npeers: [{name: a, address: a b}]", "f:2:28: peers[0].address is not HOST:PORT"],
    ["", "the file must be of type object, not null"],
  ])("%j is refused with its line", (text, message) => {
    expect(() => parseCompose(text, "f")).toThrow(message);
  });

  test.each([
    ["routes: []", "f:8:5: services[0] needs an enabled interface or a route"],
    ["routes: [{dest_cidr: 10.0.0.1/8}]", "dest_cidr can mean the network 10.0.0.0/8 or the host 10.0.0.1/32"],
    ["routes: [{priority: 1}]", "services[0].routes[0] needs source_cidr or dest_cidr"],
    ["routes: [{source_cidr: 10.0.0.0/8, dest_cidr: fd00::/48}]", "services[0].routes[0] mixes IPv4 and IPv6"],
    ["transport_type: udp", "f:11:21: services[0].transport_type is not tcp or kcp"],
    [
      "fully_transparent: true, routes: [{dest_cidr: 10.0.0.0/8}]",
      "services[0].fully_transparent needs an enabled interface",
    ],
  ])("a service with %s is refused", (field, message) => {
    const lines = field.split(/, (?=routes)/).map((line) => `    ${line}\n`);
    const text = `${HEAD}services:\n  - name: s\n    source_peer: alpha\n    target_peer: beta\n${lines.join("")}`;
    expect(() => parseCompose(text, "f")).toThrow(message);
  });

  test("names are unique and refer to peers in the file", () => {
    const text = `${HEAD}  - {name: alpha, address: 10.0.0.1}\nserver: {peer: delta}\nservices:
  - {name: s, source_peer: alpha, target_peer: omega, routes: [{dest_cidr: 10.0.0.0/8}]}
  - {name: s, source_peer: alpha, target_peer: alpha, routes: [{dest_cidr: 10.0.0.0/8}]}`;
    expect(() => parseCompose(text, "f")).toThrow("services[1].target_peer must differ from source_peer");
    expect(() => parseCompose(text.replace("target_peer: alpha", "target_peer: beta"), "f")).toThrow(
      [
        "5 mistakes:",
        "  f:7:12: peers[2].name is used twice",
        "  f:7:28: peers[2].address is used twice",
        "  f:11:12: services[1].name is used twice",
        '  f:8:16: server.peer is "delta", which is not among peers',
        '  f:10:48: services[0].target_peer is "omega", which is not among peers',
      ].join("\n"),
    );
  });

  test("a syntax error has its line", () => {
    expect(() => parseCompose("version: v1\npeers: [\n", "f")).toThrow(/^f:\d+:\d+: /);
    expect(() => parseCompose("version: v1\nversion: v1\n", "f")).toThrow("f:2:1: the field version is given twice");
  });

  test("the example is valid and formatted", () => {
    expect(parseCompose(TEMPLATE, "f").networks).toHaveLength(2);
    expect(formatCompose(TEMPLATE, "f")).toBe(TEMPLATE);
  });

  test.each(["", "\n", "# later\n"])("formatting names the cause for the empty file %j", (text) => {
    expect(() => formatCompose(text, "f")).toThrow("f is empty");
  });

  test("formatting orders fields, keeps comments and is idempotent", () => {
    const text = `peers:\n- address: a:1 # here\n  name: a\nversion: v1\n`;
    const once = formatCompose(text, "f");
    expect(once).toBe("version: v1\n\npeers:\n  - name: a\n    address: a:1 # here\n");
    expect(formatCompose(once, "f")).toBe(once);
  });
});
