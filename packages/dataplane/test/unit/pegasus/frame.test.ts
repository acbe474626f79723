import { describe, expect, test } from "vitest";
import { parseAddress } from "../../../src/base/addresses/cidr.ts";
import {
  encodeAbort,
  encodeAccept,
  encodeAck,
  encodeCredit,
  encodeDataHeader,
  encodeEnding,
  encodeEndpoint,
  encodeExtra,
  encodeFin,
  encodeGoaway,
  encodeHold,
  encodeNeed,
  encodeOpen,
  encodePadding,
  encodePing,
  encodePong,
  encodePool,
  encodeReset,
  encodeReturn,
  type Frame,
  HEADER_BYTES,
  MAX_DATA_BYTES,
  type OpenRequest,
  ProtocolError,
} from "../../../src/pegasus/frames/frame.ts";
import { FrameDecoder } from "../../../src/pegasus/frames/frame-decoder.ts";

const endpoint = (text: string, port: number) => {
  const address = parseAddress(text);
  if (address === undefined) throw new Error(text);
  return { address, port };
};

const request = (source: string, destination: string): OpenRequest => ({
  serviceId: "svc_01ARZ3NDEKTSV4RRFFQ69G5FAV",
  source: endpoint(source, 40000),
  destination: endpoint(destination, 443),
  transparent: true,
  byInterface: false,
});

const encode = (frame: Frame): Buffer => {
  switch (frame.type) {
    case "ack":
      return encodeAck(frame.received);
    case "goaway":
      return encodeGoaway();
    case "ping":
      return encodePing();
    case "pong":
      return encodePong(frame.lostServiceIds);
    case "open":
      return encodeOpen(frame.flowId, frame.request, frame.windows);
    case "pool":
      return encodePool(frame);
    case "return":
      return encodeReturn(frame.bytes);
    case "need":
      return encodeNeed(frame.bytes);
    case "extra":
      return encodeExtra(frame.bytes);
    case "padding":
      return encodePadding();
    case "abort":
      return encodeAbort(frame.request);
    case "endpoint":
      return encodeEndpoint(frame.flowId, frame);
    case "ending":
      return encodeEnding(frame.flowId, frame.end);
    case "hold":
      return encodeHold(frame.flowId);
    case "accept":
      return encodeAccept(frame.flowId);
    case "credit":
      return encodeCredit(frame.flowId, frame.bytes);
    case "fin":
      return encodeFin(frame.flowId, frame.offset, frame.isBroken);
    case "reset":
      return encodeReset(frame.flowId, frame.code);
    case "data":
      return Buffer.concat([encodeDataHeader(frame.flowId, frame.offset, frame.bytes.length), frame.bytes]);
  }
};

const decode = (bytes: Buffer, pieceBytes = bytes.length): Frame[] => {
  const frames: Frame[] = [];
  const decoder = new FrameDecoder();
  for (let at = 0; at < bytes.length; at += pieceBytes)
    decoder.push(bytes.subarray(at, at + pieceBytes), (frame) => frames.push(frame));
  return frames;
};

const rawHeader = (type: number, length: number, flowId: number) => {
  const header = Buffer.alloc(HEADER_BYTES);
  header.writeUInt8(type, 0);
  header.writeUIntBE(length, 1, 3);
  header.writeUIntBE(flowId, 4, 6);
  return header;
};

const windows = { fromOpener: 4096, toOpener: 262_144 };

describe("frames", () => {
  test.each([1, 3, 7, 8, 9, 1000])("are decoded from pieces of %i bytes", (pieceBytes) => {
    const sent: Frame[] = [
      { type: "ack", received: 2 ** 40 },
      { type: "goaway" },
      { type: "need", bytes: 11_250_000 },
      { type: "padding" },
      { type: "extra", bytes: 0 },
      { type: "pool", bytes: 7, startWindow: 8192 },
      { type: "return", bytes: 9 },
      { type: "open", flowId: 1, request: { ...request("10.71.1.2", "10.71.3.2"), dscp: 46, hopLimit: 3 }, windows },
      {
        type: "open",
        flowId: 2,
        request: { ...request("fd71:1::2", "fd71:3::2"), transparent: false, byInterface: true },
        windows,
      },
      { type: "open", flowId: 3, request: { ...request("10.71.1.2", "10.71.3.2"), isHandshakeOnly: true }, windows },
      { type: "accept", flowId: 2 },
      { type: "hold", flowId: 1 },
      { type: "ending", flowId: 2, end: "fin" },
      { type: "ending", flowId: 2, end: "reset" },
      { type: "endpoint", flowId: 2, presence: "silent", sendsKeepalives: false },
      { type: "endpoint", flowId: 1, presence: "present", sendsKeepalives: true },
      { type: "abort", request: request("fd71:1::2", "fd71:3::2") },
      { type: "credit", flowId: 2, bytes: 4_000_000_000 },
      { type: "fin", flowId: 2 ** 48 - 1, offset: 2 ** 33, isBroken: true },
      { type: "reset", flowId: 1, code: "connect_refused" },
    ];
    const wire = Buffer.concat(sent.map(encode));
    expect(decode(wire, pieceBytes)).toEqual(sent);
  });

  test("with data are passed on whole, in whatever pieces they arrive", () => {
    const payload = Buffer.from(Array.from({ length: 1000 }, (_, at) => at % 256));
    const wire = Buffer.concat([encodeDataHeader(5, 70, payload.length), payload, encodeFin(5, 1070)]);
    for (const pieceBytes of [1, 15, 16, 17, 300, 1016, wire.length])
      expect(decode(wire, pieceBytes)).toMatchObject([
        { type: "data", flowId: 5, offset: 70, bytes: payload },
        { type: "fin", flowId: 5, offset: 1070 },
      ]);
  });

  test("an IPv4 OPEN has the documented bytes", () => {
    expect(encodeOpen(7, request("10.71.1.2", "10.71.3.2"), windows).toString("hex")).toBe(
      [
        "0b",
        "000034",
        "000000000007",
        "001000",
        "040000",
        "00",
        "00",
        "01",
        "04",
        "0a470102",
        "9c40",
        "0a470302",
        "01bb",
      ].join("") + Buffer.from("svc_01ARZ3NDEKTSV4RRFFQ69G5FAV").toString("hex"),
    );
  });

  test("an ENDPOINT has the documented bytes", () => {
    const frame = encodeEndpoint(7, { presence: "doubtful", sendsKeepalives: true });
    expect(frame.toString("hex")).toBe(["0f", "000002", "000000000007", "01", "02"].join(""));
  });
});

describe("the decoder refuses", () => {
  const open = encodeOpen(1, request("10.71.1.2", "10.71.3.2"), windows);
  const changed = (at: number, value: number) => {
    const bytes = Buffer.from(open);
    bytes[at] = value;
    return bytes;
  };

  test.each<[string, Buffer]>([
    ["an unknown type", rawHeader(9, 0, 1)],
    ["a GOAWAY with a flow id", rawHeader(8, 0, 1)],
    ["type 0", rawHeader(0, 0, 1)],
    ["type 1", rawHeader(1, 44, 1)],
    ["a FIN of flow 0", rawHeader(5, 6, 0)],
    ["an ACK with a flow id", rawHeader(7, 6, 1)],
    ["DATA over the limit, before its payload arrives", rawHeader(3, MAX_DATA_BYTES + 7, 1)],
    ["empty DATA", rawHeader(3, 6, 1)],
    ["an OPEN over the limit, before its payload arrives", rawHeader(11, 137, 1)],
    ["a CREDIT of 0 bytes", Buffer.concat([rawHeader(4, 4, 1), Buffer.alloc(4)])],
    ["a CREDIT of another length", rawHeader(4, 5, 1)],
    ["a FIN of another length", rawHeader(5, 1, 1)],
    ["a RESET with an unknown code", Buffer.concat([rawHeader(6, 1, 1), Buffer.from([200])])],
    ["a RESET with the local code for a lost session", Buffer.concat([rawHeader(6, 1, 1), Buffer.from([9])])],
    ["an ENDPOINT with an unknown state", Buffer.concat([rawHeader(15, 2, 1), Buffer.from([3, 0])])],
    ["an ABORT with a flow id", rawHeader(16, 44, 1)],
    ["an ABORT of a host's own request", Buffer.concat([rawHeader(16, 3, 0), Buffer.alloc(3)])],
    ["an OPEN with unknown flags", changed(18, 8)],
    ["an OPEN with an unknown address family", changed(19, 5)],
    ["an OPEN with the wrong address family", changed(19, 6)],
    ["an OPEN whose id is not that of a service", changed(34, 0x78)],
    ["an OPEN to port 0", Buffer.concat([open.subarray(0, 30), Buffer.from([0, 0]), open.subarray(32)])],
  ])("%s", (_, bytes) => {
    expect(() => decode(bytes)).toThrow(ProtocolError);
  });
});
