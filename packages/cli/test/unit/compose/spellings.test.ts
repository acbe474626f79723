import { expect, test } from "vitest";
import { formatCompose } from "../../../src/compose/format.ts";
import { parseCompose, readComposeText } from "../../../src/compose/read.ts";
import { EXIT } from "../../../src/host/failure.ts";
import { failureOf } from "../../support/failure-of.ts";

const PEERS = "version: v1\npeers: [{name: Paris, address: 10.0.0.1}, {name: '007', address: '[fd00::2]:8080'}]\n";
const PLAIN = `${PEERS}services:
  - name: "2024"
    source_peer: Paris
    target_peer: "007"
    interface: { enabled: true, ipv6: fd00::9/64 }
    qos: { bandwidth_limit_mbps: 1000 }
    routes: [{ priority: 10, dest_cidr: 10.1.0.0/16 }]
`;
const AS_TYPED = `---
Version: V1
x-ends: &ends { source-peer: paris, target_peer: 007, name: other, qos: { bandwidth_limit_mbps: 1 Gbit/s } }
x-own: &own { name: another, interface: { enabled: Yes, ipv4: ~, ipv6: "FD00:0::9/64" }, target_peer: Paris }
server:
peers:
  - { name: Paris, address: "https://10.0.0.1:8080/" }
  - { name: 007, address: "FD00::2" }
services:
  - name: 2024
    <<: [*ends, *own]
    transport_type: TCP
    fully_transparent: null
    routes: [{ priority: "010", dest_cidr: 10.1.0.0 255.255.0.0 }]
---
`;

test.each([
  ["with merge keys, other letter cases and other spellings of its values", AS_TYPED],
  ["with no-break spaces", PLAIN.replaceAll(" ", "\u00a0")],
])("a file %s means the same, also after formatting", (_, text) => {
  expect(parseCompose(text, "f")).toEqual(parseCompose(PLAIN, "f"));
  expect(parseCompose(formatCompose(text, "f"), "f")).toEqual(parseCompose(PLAIN, "f"));
});

test("a limit of 1.000 is refused with both meanings, also from a variable and after formatting", () => {
  const text = PLAIN.replace("1000", "1.000");
  for (const given of [text, formatCompose(text, "f"), PLAIN.replace("1000", `"\${LIMIT}"`)])
    expect(() => parseCompose(given, "f", { LIMIT: "1.000" })).toThrow("bandwidth_limit_mbps can mean 1 or 1000");
});

test("an empty network does not widen a route", () => {
  for (const empty of ["source_cidr: ", "source_cidr", `source_cidr: "\${NETWORK:-}"`])
    expect(() => parseCompose(PLAIN.replace("priority: 10", empty), "f")).toThrow("source_cidr is not a network");
});

const SECTIONS = ["server", "networks", "device_defaults", "failovers", "devices", "access", "services"];

test.each(SECTIONS)("an empty section %s lists nothing, also after formatting", (section) => {
  for (const empty of ["", " ~", " null", " # none yet", "\n  # - { name: phone }", "\r"]) {
    const text = `${PEERS}${section}:${empty}\n`;
    const expected = parseCompose(/^(server|device_defaults)$/.test(section) ? PEERS : `${PEERS}${section}: []`, "f");
    expect(parseCompose(text, "f")).toEqual(expected);
    expect(parseCompose(formatCompose(text, "f"), "f")).toEqual(expected);
  }
});

test.each([
  ["devices:\nfailovers: ~", ["failovers", "devices"]],
  ["Networks:\naccess:", ["networks", "access"]],
  ["networks: []\nnames:\ndevices:", ["networks", "names", "devices"]],
])("with %j, the sections %j are empty lists, also after formatting", (sections, expected) => {
  for (const text of [PEERS + sections, formatCompose(PEERS + sections, "f")])
    expect(parseCompose(text, "f")).toMatchObject(Object.fromEntries(expected.map((section) => [section, []])));
});

test("empty ports do not widen a rule", () => {
  for (const empty of ["ports: ", "ports: []", 'ports: ","', `ports: "\${PORTS:-}"`])
    expect(() => parseCompose(`${PEERS}access: [{name: a, from: all, to: all, ${empty}}]`, "f")).toThrow(
      "ports is empty",
    );
});

test("one anchor serves hundreds of services", () => {
  const head = "x-a: &a {source_peer: Paris, target_peer: 007, routes: [{dest_cidr: 10.0.0.0/8}]}\nservices:\n";
  const services = (count: number) => Array.from({ length: count }, (_, at) => `- {<<: *a, name: s${at}}\n`).join("");
  expect(parseCompose(PEERS + head + services(1000), "f").services).toHaveLength(1000);
  expect(() => parseCompose(PEERS + head + services(1001), "f")).toThrow("services[1000] exceeds the limit");
});

const doubling = (use: (alias: string) => string) =>
  `a0: &a0 {k: v}\n${Array.from({ length: 25 }, (_, at) => `a${at + 1}: &a${at + 1} ${use(`*a${at}`)}\n`).join("")}`;

test.each([
  ["aliases that multiply", doubling((alias) => `[${alias}, ${alias}]`), "more than 200000 values"],
  ["merge keys that multiply", doubling((alias) => `{<<: [${alias}, ${alias}]}`), "more than 200000 values"],
  ["an alias inside its own anchor", "a: &a [*a]", "nested more than 32 deep"],
  ["an alias without an anchor", "a: *b", "f:1:4: the alias *b has no anchor"],
  ["deep brackets", "[".repeat(100_000), "nested more than 32 deep"],
  ["deep lists", "- ".repeat(100_000), "nested more than 32 deep"],
  ["a second document", `${PEERS}---\nversion: v1`, "f:3:1: a second document"],
  ["one field in two spellings", `${PEERS}Peers: []`, "the field peers is given twice"],
  ["a name in another encoding", PEERS.replace("Paris", "B\ufffdro"), "save the file as UTF-8"],
])("a file with %s is a wrong file, to read and to format", (_, text, message) => {
  expect(() => parseCompose(text, "f")).toThrow(message);
  for (const read of [parseCompose, formatCompose])
    expect(failureOf(() => read(text, "f")).exitCode).toBe(EXIT.configuration);
});

test("a file without an end is refused at the limit", () => {
  expect(failureOf(() => readComposeText("/dev/zero"))).toMatchObject({
    exitCode: EXIT.configuration,
    message: "the compose file /dev/zero is over 4 MiB.",
  });
});
