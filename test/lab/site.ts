import { until } from "./command.ts";
import { type Host, numberOf } from "./host.ts";
import { LEAK_PROBE_PORT } from "./network.ts";

/** Each host is the gateway of a LAN, 192.168.N.0/24. One machine there (.10) echoes TCP and UDP on port 7000. */

export const serverOf = ({ name }: Host): string => `192.168.${numberOf(name)}.10`;

/**
 * If this file contains an address, the machine sends a hundred datagrams a second to that address, starting at boot.
 */
const LEAK_PROBE_FILE = "/etc/lab-knocks";

/** A container has this file, because its namespaces would otherwise copy the machine's settings. */
export const DEFAULTS_FILE = "/etc/sysctl.d/00-linux-defaults.conf";

/** Files of the image, by path. They set up the LAN before Arctic starts. */
export const siteFiles: Readonly<Record<string, string>> = {
  "etc/sysctl.d/90-gateway.conf": [
    "net.ipv4.ip_forward=1",
    "net.ipv4.conf.all.send_redirects=0",
    "net.ipv4.conf.default.send_redirects=0",
    "",
  ].join("\n"),
  "etc/systemd/system/lab-site.service": `[Unit]
Description=The LAN behind this gateway
DefaultDependencies=no
After=local-fs.target systemd-sysctl.service
Before=arctic-dataplane.service network-pre.target
Wants=network-pre.target

[Service]
ExecStartPre=/bin/sh -e /etc/lab-site
ExecStart=nsenter --net=/run/netns/lan sh -e /etc/lab-machine

[Install]
WantedBy=sysinit.target
`,
  "etc/lab-site": `lan=192.168.$(getent hosts "$(cat /proc/sys/kernel/hostname)" | sed 's/^10\\.77\\.0\\.\\([0-9]*\\) .*/\\1/')
ip netns add lan
[ ! -e ${DEFAULTS_FILE} ] || nsenter --net=/run/netns/lan /usr/lib/systemd/systemd-sysctl ${DEFAULTS_FILE}
ip link add lan0 type veth peer name eth0 netns lan
ip address add "$lan.1/24" dev lan0
ip link set lan0 up
nsenter --net=/run/netns/lan ip address add "$lan.10/24" dev eth0
nsenter --net=/run/netns/lan ip link set eth0 up
nsenter --net=/run/netns/lan ip route add default via "$lan.1"
`,
  // By default, socat ends half a second after the client's last byte, even if "cat" has not yet echoed everything.
  "etc/lab-machine": `socat -t 60 TCP-LISTEN:7000,fork,reuseaddr EXEC:cat &
if [ -e ${LEAK_PROBE_FILE} ]; then
  # A process for each pause would use up an emulated host's processor, so "read" waits on a pipe that stays silent.
  sleep infinity | bash -c 'while ! read -t 0.01; do echo secret; done' | socat -u - "UDP-SENDTO:$(cat ${LEAK_PROBE_FILE}):${LEAK_PROBE_PORT}" &
fi
exec socat UDP-RECVFROM:7000,fork EXEC:cat
`,
};

/** Makes the LAN behind `from` send continuously to the LAN behind `to`, even after a reboot. */
export async function startLeakProbe(from: Host, to: Host): Promise<void> {
  await from.run(
    `echo ${serverOf(to)} >${LEAK_PROBE_FILE}; ip netns delete lan; ip link delete lan0; systemctl restart lab-site`,
  );
}

/**
 * Starts a TCP connection between two LANs that sends a line ten times a second. Returns a function that ends the
 * connection and throws if any byte was not echoed.
 */
export async function openLongConnection(from: Host, to: Host): Promise<() => Promise<void>> {
  const lines = "line=0; while [ ! -e hung-up ]; do line=$((line + 1)); echo $line; sleep 0.1; done";
  const connection = `${lines} | tee said | socat -t ${20 * from.slowness} - TCP:${serverOf(to)}:7000 >heard`;
  await from.run(
    `rm -f hung-up; nsenter --net=/run/netns/lan sh -c '${connection}; touch over' </dev/null >/dev/null 2>&1 &`,
  );
  return async () => {
    await from.run("touch hung-up");
    await until("the connection ends", 60 * from.slowness, async () => {
      const { code } = await from.try("test -e over");
      return code === 0 || undefined;
    });
    await from.run("test -s said && cmp said heard && rm said heard hung-up over");
  };
}

/**
 * Sends a text from the LAN behind one host to the server behind another host, and retries until the text is echoed.
 */
export async function echoed(protocol: "TCP" | "UDP", from: Host, to: Host, seconds: number): Promise<void> {
  const socat = `timeout ${4 * from.slowness} socat -t ${2 * from.slowness} - ${protocol}:${serverOf(to)}:7000`;
  // With UDP, socat waits for its full timeout even if the answer has arrived.
  const line = `bash -c 'head -n 1 <(exec 2>/dev/null; echo hello | nsenter --net=/run/netns/lan ${socat})'`;
  await until(`${protocol} from ${from.name}'s LAN to ${to.name}'s is answered`, seconds * from.slowness, async () => {
    const { output } = await from.try(line);
    return output === "hello" || undefined;
  });
}
