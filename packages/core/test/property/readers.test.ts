import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { formatAddress, type IpAddress, isIpv4Mapped, maskAddress, parseCidr } from "../../src/encoding/cidr.ts";
import {
  choiceReader,
  hostPortReader,
  integerReader,
  interfaceAddressReader,
  listReader,
  type Reader,
  readBoolean,
  readFingerprint,
  readHost,
  readNetwork,
  readRate,
  readTime,
  textFromFile,
  withPlainSpaces,
} from "../../src/readers.ts";

type Spelled = fc.Arbitrary<{ readonly value: unknown; readonly spellings: readonly unknown[] }>;

const ipv4 = fc.bigInt(1n, 2n ** 32n - 1n).map((value): IpAddress => ({ family: 4, value }));
const ipv6 = fc
  .array(fc.oneof(fc.constant(0), fc.nat(0xffff)), { minLength: 8, maxLength: 8 })
  .map((groups): IpAddress => ({ family: 6, value: groups.reduce((all, group) => (all << 16n) | BigInt(group), 0n) }))
  .filter((address) => address.value !== 0n && !isIpv4Mapped(address));
const bitsOf = ({ family }: IpAddress) => (family === 4 ? 32 : 128);
const withPrefix = (addresses: fc.Arbitrary<IpAddress>) =>
  addresses.chain((address) => fc.nat(bitsOf(address)).map((prefix) => ({ address, prefix })));

function addressSpellings(address: IpAddress): string[] {
  const canonical = formatAddress(address);
  if (address.family === 4) return [canonical, canonical.replace(/\b\d\b/g, "00$&")];
  const full = address.value
    .toString(16)
    .padStart(32, "0")
    .replace(/.{4}\B/g, "$&:");
  const dotted = full.slice(0, 30) + formatAddress({ family: 4, value: address.value & 0xffffffffn });
  return [canonical, full, full.replace(/\b0{1,3}/g, ""), dotted, `[${canonical}]`];
}

function prefixedSpellings(address: IpAddress, prefix: number): string[] {
  const ones = { family: address.family, value: 2n ** BigInt(bitsOf(address)) - 1n };
  const mask = formatAddress({ ...ones, value: maskAddress(ones, prefix) });
  const endings = [`/${prefix}`, ` / ${prefix}`, `/${mask}`, ` ${mask}`, ` netmask ${mask}`];
  return addressSpellings(address).flatMap((text) => endings.map((ending) => text + ending));
}

const grouped = (value: number, separator: string) => String(value).replace(/\B(?=(\d{3})+$)/g, separator);

const CASES: readonly (readonly [name: string, reader: Reader<unknown>, spelled: Spelled])[] = [
  [
    "a whole number",
    integerReader(-1e9, 1e9),
    fc.integer({ min: -1e9, max: 1e9 }).map((value) => ({
      value,
      spellings: [
        value,
        `${value}`,
        `${value}.0`,
        `${value},00`,
        value.toExponential(),
        ...[" ", "\u202f", "_", "'"].map((separator) => grouped(value, separator)),
        `${grouped(value, ",")}.0`,
        `${grouped(value, ".")},0`,
      ],
    })),
  ],
  [
    "a rate",
    readRate,
    fc.nat(1_000_000).map((value) => ({
      value,
      spellings: [
        value,
        ...["M", " Mbit/s", "Mbps", "mbit", " Mbits/sec", "000k", "000000 bit/s"].map((unit) => value + unit),
        `${(value / 1000).toFixed(4)} Gbit/s`,
        `${(value / 8).toFixed(4)} MByte/s`,
      ],
    })),
  ],
  [
    "a network",
    readNetwork,
    withPrefix(fc.oneof(ipv4, ipv6)).map(({ address, prefix }) => {
      const network = { ...address, value: maskAddress(address, prefix) };
      const bare = prefix === bitsOf(address) ? addressSpellings(network) : [];
      return {
        value: `${formatAddress(network)}/${prefix}`,
        spellings: [...prefixedSpellings(network, prefix), ...bare],
      };
    }),
  ],
  ...([4, 6] as const).map((family): (typeof CASES)[number] => [
    `the IPv${family} address of an interface`,
    interfaceAddressReader(family),
    withPrefix(family === 4 ? ipv4 : ipv6).map(({ address, prefix }) => ({
      value: `${formatAddress(address)}/${prefix}`,
      spellings: prefixedSpellings(address, prefix),
    })),
  ]),
  [
    "a host",
    readHost,
    fc.oneof(
      fc.oneof(ipv4, ipv6).map((address) => ({ value: formatAddress(address), spellings: addressSpellings(address) })),
      fc.domain().map((value) => ({ value, spellings: [value] })),
    ),
  ],
  [
    "a host and its port",
    hostPortReader(8080),
    fc.tuple(fc.oneof(ipv4, ipv6), fc.constantFrom(1, 443, 8080, 65_535)).map(([address, port]) => {
      const hosts = addressSpellings(address).map((text) => text.replace(/^[^[].*:.*|^::.*/, "[$&]"));
      const spellings = hosts.flatMap((host) => [`${host}:${port}`, `https://${host}:${port}/`]);
      return { value: spellings[0], spellings: port === 8080 ? [...spellings, ...hosts] : spellings };
    }),
  ],
  [
    "a switch",
    readBoolean,
    fc.constantFrom(
      { value: true, spellings: [true, 1, "true", "yes", "on", "1"] },
      { value: false, spellings: [false, 0, "false", "no", "off", "0"] },
    ),
  ],
  [
    "a keyword",
    choiceReader(["read_only", "full"], { ro: "read_only" }),
    fc.constant({ value: "read_only", spellings: ["read_only", "read-only", "ro"] }),
  ],
  [
    "a fingerprint",
    readFingerprint,
    fc.stringMatching(/^[0-9a-f]{64}$/).map((value) => {
      const pairs = value.replace(/..\B/g, "$&:");
      return {
        value,
        spellings: [value, `sha256:${value}`, `sha256 Fingerprint=${pairs}`, pairs.replaceAll(":", " ")],
      };
    }),
  ],
  [
    "a time",
    readTime,
    fc.nat(2e9).map((seconds) => {
      const at = (offsetMinutes: number) =>
        new Date(seconds * 1000 + offsetMinutes * 60_000).toISOString().slice(0, 19);
      const spellings = [`${at(0)}Z`, `${at(0).replace("T", " ")} UTC`, `${at(330)}+05:30`, `${at(-480)}.000000-0800`];
      return { value: `${at(0)}.000Z`, spellings };
    }),
  ],
];

/** Changes that copying, pasting or a different keyboard can make to any value. */
const DISGUISES: readonly ((text: string) => string)[] = [
  (text) => text.toUpperCase(),
  (text) => text.toLowerCase(),
  (text) => ` ${text}\r\n`,
  (text) => `\ufeff\u00a0${text.replaceAll(" ", "\u00a0")}\u200b`,
  (text) => `"${text}"`,
  (text) => `\u201c${text}\u201d`,
  (text) => text.replaceAll("-", "\u2212"),
  (text) => text.replace(/\d/g, (digit) => String.fromCharCode(0xff10 + Number(digit))),
];

describe.each(CASES)("the reader of %s", (_name, read, spelled) => {
  it("gives one value for all spellings of it", async () => {
    await fc.assert(
      fc.property(spelled, fc.constantFrom(...DISGUISES), ({ value, spellings }, disguise) => {
        const all = [value, ...spellings, ...spellings.map((spelling) => disguise(String(spelling)))];
        expect(all.map((given) => [given, read(given)])).toEqual(all.map((given) => [given, { ok: true, value }]));
      }),
      { numRuns: 50 },
    );
  });

  it("refuses what is no single value, and never throws", async () => {
    for (const given of [undefined, null, "", [1], {}, "1".repeat(1_000_000)]) expect(read(given).ok).toBe(false);
    await fc.assert(
      fc.property(
        fc.string({ unit: fc.constantFrom(..."0128.,:/ -[]eMxb") }),
        (text) => typeof read(text).ok === "boolean",
      ),
    );
  });
});

it("a network that is read is canonical, as a signed record needs it", async () => {
  await fc.assert(
    fc.property(withPrefix(fc.oneof(ipv4, ipv6)), ({ address, prefix }) => {
      const read = readNetwork(`${formatAddress(address)}/${prefix}`);
      expect(read.ok).toBe(maskAddress(address, prefix) === address.value);
      if (read.ok) expect(parseCidr(read.value)).toBeDefined();
    }),
  );
});

it.each<readonly [string, Reader<unknown>, string, string]>([
  ["1.000", readRate, "1 ", "1000"],
  ["2,500 Gbit/s", readRate, "2.5", "2500"],
  ["100 MB/s", readRate, "100 Mbit/s", "800 Mbit/s"],
  ["-1,000", integerReader(-5000), "-1 ", "-1000"],
  ["192.168.2.1/24", readNetwork, "192.168.2.0/24", "192.168.2.1/32"],
  ["FD00::1/64", readNetwork, "fd00::/64", "fd00::1/128"],
  ["0.0.0.0", readNetwork, "0.0.0.0/0", "0.0.0.0/32"],
  ["192.168.010.0/24", readNetwork, "192.168.10.0", "192.168.8.0"],
  ["10.0.0.9", interfaceAddressReader(4), "10.0.0.9/24", "10.0.0.9/32"],
  ["fd00::1:9000", hostPortReader(8080), "[fd00::1]:9000", "[fd00::1:9000]:8080"],
  ["2026-03-01 08:00", readTime, "UTC", "local time"],
])("%s is refused with both of its meanings", (text, read, ...meanings) => {
  for (const meaning of meanings) expect(read(text)).toEqual({ ok: false, problem: expect.stringContaining(meaning) });
});

it.each<readonly [Reader<unknown>, readonly string[]]>([
  [readRate, ["0.5", "500k", "-1", "2T", "1,00,0", "100 Mibit", "1 0", "Infinity", "M"]],
  [
    readNetwork,
    ["10.0.0.0/33", "10.0.0.0/255.0.255.0", "10.0.0/24", "::ffff:10.0.0.0/104", "10.0.0.0/ffff::", "fe80::1%a"],
  ],
  [hostPortReader(), ["host", "host:0", "host:65536", "127.1:80", "0x7f.0.0.1:80", "a_b:80", "a..b:80", "http://a:80"]],
  [readTime, ["2026-02-30T08:00Z", "01/02/2026", "2026-03-01T08:00+25:00"]],
])("wrong values are refused: %#", (read, texts) => {
  expect(texts.filter((text) => read(text).ok)).toEqual([]);
});

it("a list has the same items with each separator, and a problem names its item", () => {
  const read = listReader(readNetwork);
  for (const separator of [",", " , ", "; ", "\r\n"])
    expect(read(`10.0.0.0 255.0.0.0${separator}::1${separator}`)).toEqual({
      ok: true,
      value: ["10.0.0.0/8", "::1/128"],
    });
  expect(read("::1,x")).toMatchObject({ problem: expect.stringContaining("the item x") });
});

it("a file has the same text in each encoding and with each line end", async () => {
  const line = fc.string({ unit: fc.constantFrom(..."a :#ü東😀") }).map((text) => `a${text}`);
  await fc.assert(
    fc.property(fc.array(line, { minLength: 2 }), fc.constantFrom("\n", "\r\n", "\r"), (lines, end) => {
      const marked = `\ufeff${lines.join(end)}`;
      const utf16 = [Buffer.from(marked, "utf16le"), Buffer.from(marked, "utf16le").swap16()];
      for (const bytes of [Buffer.from(lines.join(end)), Buffer.from(marked), ...utf16])
        expect(textFromFile(bytes)).toEqual({ ok: true, value: lines.join("\n") });
    }),
  );
});

it("UTF-16 without a byte order mark is refused", () => {
  for (const bytes of [Buffer.from("a: 1\n", "utf16le"), Buffer.from("a: 1\n", "utf16le").swap16()])
    expect(textFromFile(bytes)).toMatchObject({ problem: expect.stringContaining("byte order mark") });
});

it("no-break spaces become ordinary ones, except between two words", () => {
  const text = "a:\n  - name: New\u00a0York # here\n    b: [ 1, 2 ]\n";
  expect(withPlainSpaces(`\u200b${text.replaceAll(" ", "\u00a0")}`)).toBe(text.replace("# ", "#\u00a0"));
});
