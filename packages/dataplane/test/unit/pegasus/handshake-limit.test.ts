import { expect, test } from "vitest";
import { parseAddress } from "../../../src/base/addresses/cidr.ts";
import { HandshakeLimit } from "../../../src/pegasus/link/handshake-limit.ts";

/** Registers a handshake for each address in turn. Returns the indexes of the aborted handshakes. */
function givenUp(most: number, ...addresses: string[]): number[] {
  const handshakes = new HandshakeLimit(most);
  const gone: number[] = [];
  for (const [at, text] of addresses.entries()) {
    const address = parseAddress(text);
    if (address === undefined) throw new Error(text);
    handshakes.take(String(at), address, () => {
      handshakes.free(String(at));
      gone.push(at);
    });
  }
  return gone;
}

test("no handshake is aborted below the limit", () => {
  expect(givenUp(3, "192.0.2.1", "192.0.2.1", "192.0.2.1")).toEqual([]);
});

test("at the limit, the oldest handshake of the busiest address is aborted", () => {
  expect(givenUp(4, "192.0.2.9", "192.0.2.1", "192.0.2.1", "192.0.2.1", "192.0.2.7", "192.0.2.8")).toEqual([1, 2]);
});

test("the addresses of one IPv6 /64 network count as one source", () => {
  expect(givenUp(3, "2001:db8:1::9", "2001:db8:2::1", "2001:db8:2::2", "2001:db8:3::1")).toEqual([1]);
});

test("a finished handshake does not count", () => {
  const handshakes = new HandshakeLimit(1);
  const address = { family: 4, value: 1n } as const;
  handshakes.take("one", address, () => expect.unreachable());
  handshakes.free("one");
  handshakes.take("two", address, () => {});
});
