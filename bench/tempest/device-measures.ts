import { setTimeout as sleep } from "node:timers/promises";
import { createDeviceKeys } from "@arctic/client/internal";
import { wireguardKeyText } from "@arctic/controlplane";
import { uplinkOf } from "../../test/system/networks/model/layout.ts";
import { placesOf } from "../../test/system/networks/sites.ts";
import { namespaceNamed } from "../dataplane/load.ts";
import { interleave, medianRow } from "../dataplane/rounds.ts";
import { download, mbitOf, serveDownloads } from "../dataplane/traffic.ts";
import { limited, median, type Row, shown } from "../support/report.ts";
import { addDevice, connect, FAR_SERVER, NEAR_SERVER, SETUP, type Testbed } from "./device-testbed.ts";

interface Size {
  readonly rounds: number;
  readonly seconds: number;
}

const REST_MS = 2_000;
const BARE = { gateway: "10.99.0.1", client: "10.99.0.2", port: 51_999 };

/** The phone is added and deleted in each round, while the laptop pings the far site. */
export async function joinRows(testbed: Testbed, { rounds }: Size): Promise<Row[]> {
  const { sites, cluster } = testbed;
  await sleep(REST_MS);
  const ping = sites.start("laptop", "ping", "-n", "-i", "0.02", FAR_SERVER);
  const joinedMs: number[] = [];
  for (let round = 0; round < rounds; round += 1) {
    const startedAt = performance.now();
    const phone = await connect(sites, "phone", await addDevice(testbed, "phone"), FAR_SERVER);
    joinedMs.push(performance.now() - startedAt);
    phone.process.stdin?.end();
    await phone.ended;
    await cluster.arctic("devices delete phone --yes");
    await sleep(REST_MS);
  }
  await ping.end("SIGINT");
  const answers = [...ping.output().matchAll(/icmp_seq=(\d+) .*time=([\d.]+)/g)];
  const sent = Number(/(\d+) packets transmitted/.exec(ping.output())?.[1]);
  // The last ping may still be in flight.
  const lost = sent - 1 - new Set(answers.map(([, number]) => Number(number)).filter((number) => number < sent)).size;
  return [
    limited("from `devices add` until the device reaches the far site", "ms", median(joinedMs), 2000),
    limited(`pings that another device loses meanwhile, out of ${sent}`, "", lost, 0),
    shown("the same: that device's slowest ping", "ms", Math.max(...answers.map(([, , ms]) => Number(ms)))),
  ];
}

/** The laptop and the kiosk download from the gateway's LAN. The kiosk has a tunnel of its own to the gateway. */
export async function rateRows(testbed: Testbed, { rounds: wanted, seconds }: Size): Promise<Row[]> {
  const { sites } = testbed;
  await connectBare(testbed);
  await serveDownloads(sites, "pc-a");
  const contender = (name: string, place: "laptop" | "kiosk") => ({
    name,
    measure: async () => mbitOf(await download(sites, place, NEAR_SERVER, seconds)),
  });
  const ours = "device";
  const rival = "bare WireGuard";
  const namespaces = new Set(placesOf(SETUP).map((place) => namespaceNamed(sites.name(place))));
  const contenders = [contender(ours, "laptop"), contender(rival, "kiosk")];
  const rounds = await interleave(contenders, { namespaces, wanted, most: 2 * wanted });
  const name = "a device's download from its gateway's LAN";
  return [
    medianRow({
      name,
      unit: "Mbit/s",
      rounds,
      ours,
      rival,
      of: (mbit) => mbit,
      target: { atLeast: 0.85, limit: 0.75 },
    }),
  ];
}

async function connectBare({ sites }: Testbed): Promise<void> {
  const gateway = createDeviceKeys();
  const client = createDeviceKeys();
  const file = (own: typeof gateway, settings: string, other: typeof gateway, peer: string) =>
    `[Interface]\nPrivateKey = ${own.privateKey}\n${settings}\n[Peer]\nPublicKey = ${wireguardKeyText(other.public_key)}\n${peer}\n`;
  const listening = `Address = ${BARE.gateway}\nListenPort = ${BARE.port}`;
  await connect(sites, "a", file(gateway, listening, client, `AllowedIPs = ${BARE.client}`), BARE.gateway);
  const dialling = `AllowedIPs = ${NEAR_SERVER}\nEndpoint = ${uplinkOf("a")}:${BARE.port}`;
  await connect(sites, "kiosk", file(client, `Address = ${BARE.client}`, gateway, dialling), NEAR_SERVER);
}
