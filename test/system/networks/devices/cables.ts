/**
 * The devices of the reference world. A switch connects each device to its gateway's interface `arctic-dev`, which,
 * like a tunnel, has no address.
 */
import {
  addressIn,
  DEVICE_LINK,
  DEVICES,
  type DeviceName,
  deviceLansOf,
  GATEWAYS,
  type Gateway,
  HOST,
  isDevice,
  type Lan,
  realCidrOf,
  type Setup,
} from "../model/layout.ts";
import { internetClients, networkNamed, type State } from "../model/state.ts";
import { devicesOf, ip, type Sites, shell } from "../sites.ts";

const numberOf = (place: Gateway | DeviceName): number => 10 + [...GATEWAYS, ...DEVICES].indexOf(place);
const macOf = (place: Gateway | DeviceName): string => `02:00:00:00:07:${numberOf(place)}`;
const hopOf = (place: Gateway | DeviceName): string => `169.254.7.${numberOf(place)}`;
const neighbour = (place: Gateway | DeviceName): string =>
  `neighbour replace ${hopOf(place)} lladdr ${macOf(place)} dev ${DEVICE_LINK}`;
const via = (place: Gateway | DeviceName): string => `via ${hopOf(place)} dev ${DEVICE_LINK} onlink`;

export async function cableDevices(sites: Sites, setup: Setup): Promise<void> {
  const lans = deviceLansOf(setup).flatMap((lan) => (lan.device ? { lan, ...lan.device } : []));
  const places = [...new Set(lans.map(({ gateway }) => gateway)), ...devicesOf(setup)];
  const cables = places.map(
    (place) =>
      `link add ${place}.dev up master devices type veth peer name ${DEVICE_LINK} address ${macOf(place)} netns ${sites.name(place)}`,
  );
  if (cables.length > 0) await shell(sites, "wire", ip(["link add devices up type bridge", ...cables]));
  for (const { lan, name, gateway } of lans) {
    const up = `link set ${DEVICE_LINK} up`;
    await shell(sites, gateway, ip([up, neighbour(name), `route add ${realCidrOf(lan)} ${via(name)}`]));
    const own = `address add ${addressIn(lan.real, HOST.main)} dev ${DEVICE_LINK}`;
    if (isDevice(lan))
      await shell(sites, name, ip([up, own, neighbour(gateway), `route add 10.0.0.0/8 ${via(gateway)}`]));
  }
}

/**
 * Returns the script that sets a device's routes. A device has a full tunnel if a rule leads to the internet; the
 * phone always has a full tunnel. A deleted device keeps its routes.
 */
export function deviceRoutes(state: State, name: DeviceName): string {
  const gateway = networkNamed(state, name)?.device?.gateway;
  if (gateway === undefined) return "";
  const isFull = name === "phone" || internetClients(state).some(({ network }) => network.machine === name);
  return ip([`route replace default ${via(gateway)}`, ...(isFull ? [] : [`route delete default ${via(gateway)}`])]);
}

/**
 * Returns a gateway's source filter. As with WireGuard's keys, a device may use only its own addresses, and only while
 * the device exists and its gateway works.
 */
export function ownSourcesOnly({ devices, failure }: State, gateway: Gateway): string[] {
  const isAway = failure?.gateway === gateway && failure.kind !== "cut-off";
  const own = isAway ? [] : devices.filter(({ device }) => device?.gateway === gateway);
  const sender = ({ device }: Lan) => `ether saddr ${macOf(device?.name ?? gateway)}`;
  return [
    `iifname != "${DEVICE_LINK}" accept`,
    ...own.map((lan) => `${sender(lan)} ip saddr ${realCidrOf(lan)} accept`),
    "drop",
  ];
}
