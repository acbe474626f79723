/** A command that fails changes nothing, and does not lose a key that it has generated. */
import { execFile } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync, statSync } from "node:fs";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { wireguardPublicKey } from "@arctic/core/access";
import { clientOf } from "@arctic/testkit/agents/agents.ts";
import { launcher } from "@arctic/testkit/cli/arctic.ts";
import { type Office, startOffice } from "@arctic/testkit/cli/office.ts";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { parse } from "yaml";

let office: Office;
beforeAll(async () => {
  office = await startOffice(1);
  await office.founder.ok("devices add laptop --peer peer-0");
});
afterAll(() => office.remove());

/** Runs the CLI through a proxy that drops the reply to the signed write. Returns stderr. */
async function runWithLostReply(line: string): Promise<string> {
  const proxy = createServer((incoming, outgoing) => {
    const { method, headers, url } = incoming;
    const forwarded = request(`http://${office.agent.address()}${url}`, { method, headers }, (reply) => {
      if (headers["x-arctic-decision"] === undefined)
        reply.pipe(outgoing.writeHead(reply.statusCode ?? 500, reply.headers));
      else reply.resume().on("end", () => outgoing.destroy());
    });
    incoming.pipe(forwarded);
  }).listen(0, "127.0.0.1");
  onTestFinished(() => void proxy.close());
  await once(proxy, "listening");
  const { code, stderr } = await office.founder.run(
    `${line} --url http://127.0.0.1:${(proxy.address() as AddressInfo).port}`,
  );
  expect(code, stderr).toBe(4);
  return stderr;
}

function savedText(stderr: string): string {
  const path = /is saved in (\S+)\./.exec(stderr)?.[1] ?? stderr;
  expect(statSync(path).mode & 0o777).toBe(0o600);
  return readFileSync(path, "utf8");
}

async function expectSavedKeyOf(name: string, stderr: string): Promise<void> {
  const key = /PrivateKey = (\S+)/.exec(savedText(stderr))?.[1] ?? "";
  expect((await office.client.getDevice(name)).public_key).toBe(wireguardPublicKey(Buffer.from(key, "base64")));
  expect(stderr).not.toContain(key);
}

test.each([
  "devices update laptop --new-key --out DIR/missing/file",
  "devices update laptop --group staff --out DIR/missing/file",
  "devices add phone --peer peer-0 --out DIR/missing/file",
  "devices update laptop --new-key --out DIR/founder.yaml",
  "devices update laptop --new-key --network 10.1.0.0/24 --out DIR/file",
  "license keygen --out DIR/file --roots DIR/missing/roots",
  "license keygen --out DIR/missing/key --roots DIR/file",
  "peers invite --network 10.1.0.0/25",
])("%s fails and changes nothing", async (line) => {
  const { client, founder, at } = office;
  const state = () => Promise.all([client.allDevices(), client.allRevokedKeys(), client.listTickets()]);
  const before = await state();
  expect((await founder.run(line.replaceAll("DIR", at("")))).code).not.toBe(0);
  expect(await state()).toEqual(before);
  expect(existsSync(at("file"))).toBe(false);
});

test("a device's key survives a lost reply", async () => {
  await expectSavedKeyOf(
    "laptop",
    await runWithLostReply(`devices update laptop --new-key --out ${office.at("new.conf")}`),
  );
  await expectSavedKeyOf("tablet", await runWithLostReply("devices add tablet --peer peer-0"));
});

test("a device's key survives a full stdout", async () => {
  const line = `${launcher(office.at(""))} devices update laptop --new-key --json > /dev/full`;
  const env = { HOME: office.at(""), ARCTIC_CONFIG: office.at("founder.yaml") };
  const stderr = await new Promise<string>((resolve) => {
    execFile("/bin/sh", ["-c", line], { env }, (_error, _stdout, text) => resolve(text));
  });
  await expectSavedKeyOf("laptop", stderr);
});

test.each(["credentials create --role viewer", "credentials rotate --now --update-config --yes"])(
  "the secret of %s survives a lost reply",
  async (line) => {
    const client = clientOf(office.agent, parse(savedText(await runWithLostReply(line))));
    onTestFinished(client.close);
    expect(await client.allPeers()).toHaveLength(1);
  },
);
