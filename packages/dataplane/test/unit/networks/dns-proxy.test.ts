import { createRandom } from "@arctic/testkit/base/random.ts";
import { expect, test } from "vitest";
import { proxyTable } from "../../../src/resolver/configuration.ts";
import { decide, type Forward, filterReply, type View } from "../../../src/resolver/proxy/answers.ts";
import { ReplyCache } from "../../../src/resolver/proxy/cache.ts";
import {
  CLASS_IN,
  decode,
  encode,
  FLAG,
  type Message,
  nameOf,
  RCODE,
  type ResourceRecord,
  rcodeOf,
  TYPE,
} from "../../../src/resolver/proxy/message.ts";

const { addresses, routes } = proxyTable({
  plan: {
    domain: "arctic.internal",
    records: [{ name: "db.lab", addresses: ["10.0.0.5"] }],
    aliases: ["wiki.example.org", "*.example.net"].map((name) => ({ name, addresses: ["10.0.0.7"] })),
    forwards: [{ domain: "corp.example.net", servers: ["10.0.0.53"], reverse: [], aliases: [] }],
  },
  upstreams: ["192.0.2.53"],
  outside: [],
  publicCanary: "x.example",
}).unrestricted;
const VIEW: View = { addresses: new Map(addresses), routes: new Map(routes) };
const UPSTREAM: Forward = { type: "forward", servers: [], mappings: [] };

const recordOf = (name: string, type: number, data: Buffer): ResourceRecord => ({
  name: nameOf(name),
  type,
  class: CLASS_IN,
  ttl: 60,
  data,
});
const cname = (name: string, target: string): ResourceRecord => recordOf(name, TYPE.CNAME, nameOf(target).wire);
const address = (name: string): ResourceRecord => recordOf(name, TYPE.A, Buffer.of(192, 0, 2, 80));

function messageOf(name: string, flags = 0, ...answers: ResourceRecord[]): Message {
  const question = { name: nameOf(name), type: TYPE.A, class: CLASS_IN };
  return { id: 7, flags, question, answers, authorities: [], additionals: [] };
}

test.each([
  ["WIKI.Example.org", RCODE.NOERROR],
  ["a.b.example.net", RCODE.NOERROR],
  ["lab.arctic.internal", RCODE.NOERROR],
  ["web.arctic.internal", RCODE.NXDOMAIN],
  ["example.net", "192.0.2.53"],
  ["pc.corp.example.net", "10.0.0.53"],
])("the nearest entry decides about %s", (name, expected) => {
  const decision = decide(VIEW, messageOf(name));
  expect(decision.type === "reply" ? rcodeOf(decision.reply) : (decision as Forward).servers[0]).toBe(expected);
});

test.each(["wiki.example.org", "git.corp.example.net"])(
  "a public chain to %s is flattened, and not marked as authenticated",
  (target) => {
    const chain = [cname("www.example.org", target), address(target)];
    expect(filterReply(VIEW, UPSTREAM, messageOf("www.example.org", FLAG.AD, ...chain))).toEqual(
      messageOf("www.example.org", 0, address("www.example.org")),
    );
  },
);

test.each([
  ["db.lab.arctic.internal", RCODE.NOERROR, 60],
  ["db.lab.arctic.internal", RCODE.NXDOMAIN, 0],
  ["wiki.example.org", RCODE.NXDOMAIN, 0],
  ["git.corp.example.net", RCODE.NXDOMAIN, 0],
])("a CNAME to %s stays if only Arctic knows that name, but no cache keeps a denial", (target, rcode, ttl) => {
  const reply = messageOf("www.example.org", rcode, cname("www.example.org", target));
  expect(filterReply(VIEW, UPSTREAM, reply)).toMatchObject({ flags: rcode, answers: [{ ...reply.answers[0], ttl }] });
});

test("a query for the CNAME that leads to an alias gets that record, which no cache may keep", () => {
  const chain = messageOf("www.example.org", 0, cname("www.example.org", "wiki.example.org"));
  const reply = { ...chain, question: { ...chain.question, type: TYPE.CNAME } };
  expect(filterReply(VIEW, UPSTREAM, reply).answers).toEqual([{ ...chain.answers[0], ttl: 0 }]);
});

const ALPN = "00010003026832";
const IPV4_HINT = "00040004c0000250";

test.each([
  ["wiki.example.org", ALPN + IPV4_HINT, ALPN],
  ["wiki.example.org", `0000000400010004${ALPN}${IPV4_HINT}`, `000000020001${ALPN}`],
  ["wiki.example.org", `000000020004${IPV4_HINT}`, ""],
  ["wiki.example.org", "00040009c0", "00040009c0"],
  ["shop.example.org", ALPN + IPV4_HINT, ALPN + IPV4_HINT],
  [".", ALPN + IPV4_HINT, ALPN + IPV4_HINT],
])("an HTTPS record with the target %s and the parameters %s keeps %s", (target, params, kept) => {
  const replyWith = (hex: string): Message => {
    const data = Buffer.concat([Buffer.of(0, 1), nameOf(target).wire, Buffer.from(hex, "hex")]);
    return messageOf("www.example.org", 0, recordOf("www.example.org", TYPE.HTTPS, data));
  };
  expect(filterReply(VIEW, UPSTREAM, replyWith(params))).toEqual(replyWith(kept));
});

test("a name in a forwarded domain that leads to an alias gets the alias's address", () => {
  const chain = [cname("intranet.corp.example.net", "wiki.example.org"), address("wiki.example.org")];
  const { answers } = filterReply(VIEW, UPSTREAM, messageOf("intranet.corp.example.net", 0, ...chain));
  expect(answers.map(({ name, data }) => [name.text, data.join(".")])).toEqual([
    ["intranet.corp.example.net", "10.0.0.7"],
  ]);
});

test("the cache keeps a positive reply with its flag AD until its TTL ends, and keeps no denial", () => {
  const cache = new ReplyCache();
  const query = messageOf("www.example.org");
  cache.set(encode(query), messageOf("www.example.org", FLAG.AD, address("www.example.org")), 0);
  expect(cache.get(encode({ ...query, id: 8 }), 10_000)).toMatchObject({ flags: FLAG.AD, answers: [{ ttl: 50 }] });
  expect(cache.get(encode({ ...query, flags: FLAG.CD }), 10_000)).toBeUndefined();
  expect(cache.get(encode(query), 60_000)).toBeUndefined();
  cache.set(encode(query), messageOf("www.example.org", RCODE.NXDOMAIN), 0);
  expect(cache.get(encode(query), 0)).toBeUndefined();
});

test("a damaged message is refused, or is handled without an error", () => {
  const random = createRandom(1);
  const chain = [cname("www.example.org", "wiki.example.org"), address("wiki.example.org")];
  const whole = encode(messageOf("www.example.org", 0, ...chain));
  expect(decode(whole)?.answers).toEqual(chain);
  for (let round = 0; round < 5_000; round += 1) {
    const packet = Buffer.from(whole);
    for (const byte of random.bytes(2))
      packet[Math.floor(random.between(0, packet.length))] = random.pick([byte, 0, 0xc0]) ?? 0;
    const message = decode(packet);
    if (message === undefined) continue;
    decide(VIEW, message);
    encode(filterReply(VIEW, UPSTREAM, message));
  }
});
