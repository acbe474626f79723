import { type ChildProcess, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { PUBLIC_CLIENT_ID } from "@arctic/testkit/sign-in/identity-provider.ts";
import { GATEWAY, inNetwork } from "../network.ts";
import type { DeviceLab } from "./laptop.ts";

const PERSON = fileURLToPath(import.meta.resolve("@arctic/testkit/sign-in/person.ts"));
const PAGE_PORT = 8443;
const PAGE_URL = `http://127.0.0.1:${PAGE_PORT}`;

/**
 * A person enrols the laptop, and then loses the account. The provider and the person run on this machine. A gateway accepts
 * plain HTTP only on loopback, so relays join the two loopback addresses.
 */
export async function testLease({ checks, gateway, other, laptop }: DeviceLab): Promise<void> {
  const children: ChildProcess[] = [];
  const start = (...command: string[]) => {
    const child = spawn("nsenter", inNetwork(command), { stdio: ["pipe", "pipe", "ignore"] });
    children.push(child);
    return child;
  };
  const relay = (port: number, from: string, to: string) => [
    "socat",
    `TCP-LISTEN:${port},bind=${from},fork,reuseaddr`,
    `TCP:${to}:${port}`,
  ];
  const { stdin, stdout } = start(process.execPath, "--conditions=arctic-source", PERSON, PAGE_URL);
  const answers = createInterface({ input: stdout })[Symbol.asyncIterator]();
  const person = async (call: string): Promise<string> => {
    stdin.write(`${JSON.stringify([call])}\n`);
    const { done, value } = await answers.next();
    if (done === true) throw new Error(`the person's program has ended at "${call}"`);
    return JSON.parse(value);
  };
  try {
    await checks.check("a person's laptop works until the lease ends", async () => {
      const issuer = await person("issuer");
      const port = Number(new URL(issuer).port);
      start(...relay(port, GATEWAY, "127.0.0.1"));
      start(...relay(PAGE_PORT, "127.0.0.1", gateway.address));
      await gateway.run(`set -e; systemd-run --unit=lab-provider ${relay(port, "127.0.0.1", GATEWAY).join(" ")}
        echo ARCTIC_SIGN_IN_HOST=${gateway.address} >>/etc/default/arctic-agent
        echo ARCTIC_SIGN_IN_BEHIND_PROXY=on >>/etc/default/arctic-agent; systemctl restart arctic-agent`);
      await other.waitForOutput("arctic peers get site-a", /connected/);
      const client = `--issuer ${issuer} --client-id ${PUBLIC_CLIENT_ID} --public-client`;
      const terms = `--peer site-a --page-url ${PAGE_URL} --group people=* --lasts 60s`;
      await other.run(`arctic sign-in setup ${client} ${terms} --timeout 120`);
      await other.run("arctic access allow --name people --from people --to all");
      await gateway.waitForOutput(`ss -Hltn sport = :${PAGE_PORT}`, /LISTEN/);
      await person("signIn");
      await laptop.connect(await person("enrol"));
      for (const site of [gateway, other]) await laptop.expectEcho("TCP", site);
      await person("disable");
      for (const site of [gateway, other]) await laptop.expectSilence("TCP", site);
      await other.run("set -e; arctic access delete people --yes; arctic sign-in delete --yes");
      await gateway.run("systemctl stop lab-provider");
    });
  } finally {
    for (const child of children) child.kill();
  }
}
