import type { Hop, Trace } from "@arctic/client";
import { entryFor, joinHops, traceBothEnds } from "@arctic/controlplane";
import { samplePeer } from "@arctic/testkit/cli/samples.ts";
import { describe, expect, test } from "vitest";
import { redact } from "../../../src/diagnosis/redact.ts";
import { targetFrom, withAddresses } from "../../../src/diagnosis/trace.ts";
import { failureOf } from "../../support/failure-of.ts";

describe("the connection to trace", () => {
  test.each([
    [["10.71.3.5:443"], undefined, "any tcp 10.71.3.5 443"],
    [["10.71.3.5"], undefined, "any icmp 10.71.3.5 undefined"],
    [["10.71.1.2", "[fd71:3::5]:53"], "udp", "10.71.1.2 udp fd71:3::5 53"],
    [["alpha", "fd71:3::5"], undefined, "alpha icmp fd71:3::5 undefined"],
  ] as const)("%j", ([address, destination], protocol, expected) => {
    const { source, request } = targetFrom({ address, destination }, protocol);
    const from = source.type === "any" ? "any" : source.type === "name" ? source.name : source.address;
    expect(`${from} ${request.protocol} ${request.destination} ${request.port}`).toBe(expected);
  });

  test("needs an address or a name, and a port for TCP", () => {
    const named = targetFrom({ address: "example.org:443" }, undefined);
    expect(withAddresses(named, [], []).request.destination).toBe("example.org");
    expect(failureOf(() => targetFrom({ address: "10.71.3.5:70000" }, undefined)).exitCode).toBe(2);
    expect(failureOf(() => targetFrom({ address: "10.71.3.5" }, "tcp")).next).toContain("10.71.3.5:443");
  });

  test("takes devices by name, but a peer's name keeps its meaning as the source", () => {
    const devices = ["alpha", "laptop"].map((name, at) => ({ name, address: `10.213.0.${at}` }));
    const resolved = (address: string, destination: string) =>
      withAddresses(targetFrom({ address, destination }, undefined), devices, [samplePeer("alpha")]);
    expect(resolved("Laptop", "Alpha:22")).toEqual({
      source: { type: "address", address: "10.213.0.1" },
      request: { destination: "10.213.0.0", protocol: "tcp", port: 22 },
    });
    expect(resolved("alpha", "laptop").source).toEqual({ type: "name", name: "alpha" });
  });

  test("enters at the peer with the narrowest network around the client", () => {
    const networks = [
      { peer: samplePeer("alpha"), cidrs: ["10.71.0.1/16", "fd71::1/64"] },
      { peer: samplePeer("beta"), cidrs: ["10.71.1.1/24"] },
    ];
    expect(entryFor("10.71.1.9", networks)?.name).toBe("beta");
    expect(entryFor("10.71.2.9", networks)?.name).toBe("alpha");
    expect(entryFor("fd71::9", networks)?.name).toBe("alpha");
    expect(entryFor("192.0.2.1", networks)).toBeUndefined();
  });
});

describe("the hops of both ends", () => {
  const hop = (name: Hop["name"], status: Hop["status"], text = ""): Hop => ({ name, status, text });
  const request = { destination: "10.71.3.5", protocol: "icmp" } as const;
  const near = { service_id: "svc_derived", hops: [hop("entry", "ok")] } as const satisfies Trace;
  const exitOf = () => Promise.reject(new Error("no service svc_derived is known here"));

  test("name no derived id if the entry does not name its exit", async () => {
    const { hops } = await traceBothEnds({ trace: async () => near, exitOf }, "peer_a", request);
    expect(hops.at(-1)).toEqual(hop("exit", "unknown", expect.not.stringContaining("svc_")));
  });

  test("fail at an exit that does not have the way yet", async () => {
    const trace = async (peer: string): Promise<Trace> =>
      peer === "peer_a" ? { ...near, exit: { id: "peer_b", name: "b" } } : { hops: [hop("service", "failing")] };
    const { hops } = await traceBothEnds({ trace, exitOf }, "peer_a", request);
    expect(hops.at(-1)).toEqual(hop("exit", "failing", expect.stringContaining("b has not applied")));
  });

  test("take the exit's finding about the server's route only if the server was silent", () => {
    const far = [hop("exit", "ok"), hop("destination", "unknown", "its packets bypass the gateway")];
    const last = (exit: "ok" | "unknown", destination: "ok" | "failing") =>
      joinHops([hop("exit", exit), hop("destination", destination, "the entry's finding")], far).at(-1);
    expect(last("unknown", "failing")).toEqual(hop("destination", "failing", expect.stringContaining("bypass")));
    expect(last("ok", "failing")).toEqual(hop("destination", "failing", "the entry's finding"));
    expect(last("ok", "ok")).toEqual(hop("destination", "ok", "the entry's finding"));
  });

  test("are merged up to the first failure, and each end reports on its own host", () => {
    const near = [hop("service", "ok"), hop("entry", "ok"), hop("link", "ok"), hop("exit", "failing", "refused")];
    const far = [hop("exit", "failing", "exit_allow does not list it")];
    expect(joinHops(near, far).map(({ text }) => text)).toEqual(["", "", "", "exit_allow does not list it"]);
    expect(joinHops([hop("link", "failing")], [hop("exit", "ok")])).toEqual([hop("link", "failing")]);
    expect(joinHops([hop("tunnel", "ok")], [hop("exit", "ok"), hop("destination", "ok")])).toHaveLength(3);
  });
});

describe("a redacted text", () => {
  test.each([
    ["a client's secret", `sec_${"a".repeat(43)}`],
    ["a token", `eyJ${"a".repeat(20)}.eyJ${"b".repeat(20)}.${"c".repeat(20)}`],
    ["a ticket", `arctic1:${"x".repeat(60)}`],
    ["a private key", "-----BEGIN PRIVATE KEY-----\nMC4CAQAwBQYDK2VwBCIEIHunter2\n-----END PRIVATE KEY-----"],
    ["a header", "Authorization: Bearer hunter2-hunter2"],
    ["a password in an address", "https://admin:hunter2@10.0.0.1/"],
    ["a field of JSON", '{"password": "hunter2"}'],
    ["a field of JSON in JSON", '{"line":"{\\"client_secret\\":\\"hunter2\\"}"}'],
    ["a line of a configuration", "PrivateKey = hunter2hunter2="],
    ["a variable", "ARCTIC_RECOVERY_TOKEN=hunter2"],
  ])("has no %s", (_, secret) => {
    const kept = redact(`before ${secret} after`);
    expect(kept).toMatch(/^before .*\[hidden\].* after$/s);
    expect(kept).not.toMatch(/hunter2|a{20}|x{20}/i);
  });

  test("keeps everything that is not secret", () => {
    const line = '{"level":"warn","event":"api.token_refused","remote_address":"10.0.0.9","public_key":"AAAA"}';
    expect(redact(line)).toBe(line);
  });
});
