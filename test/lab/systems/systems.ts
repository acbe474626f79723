import { must } from "../command.ts";
import { DEBIAN, type Machine } from "../emulator.ts";
import { GATEWAY } from "../network.ts";
import { testDevice } from "./device-test.ts";
import { testHost } from "./host-test.ts";
import { installByPodman } from "./podman.ts";
import type { System } from "./system-test.ts";

/** The systems that docs/tasks/install.md lists as tested. */

const systemctl = (root: string, ...args: string[]) => must("systemctl", [`--root=${root}`, "--quiet", ...args]);

/** Debian with the programs that several systems need. None of them starts by itself. */
const EQUIPPED: Machine = {
  ...DEBIAN,
  name: "equipped",
  packages: [
    ...(DEBIAN.packages ?? []),
    "apparmor",
    "apparmor-profiles",
    "conntrack",
    "network-manager",
    "podman",
    "podman-compose",
    "crun",
  ],
  finish: (root) => systemctl(root, "disable", "apparmor", "NetworkManager", "NetworkManager-wait-online"),
};

const SELINUX: Machine = {
  ...DEBIAN,
  name: "selinux",
  packages: [...(DEBIAN.packages ?? []), "selinux-basics", "selinux-policy-default"],
  kernelOptions: "security=selinux enforcing=1",
  finish: (root) => must("chroot", [root, "setfiles", "-F", "/etc/selinux/default/contexts/files/file_contexts", "/"]),
};

const KERNEL_WIREGUARD = {
  "the tunnel is the kernel's WireGuard": "grep -q '^wireguard ' /proc/modules && ! busybox pidof wireguard-go",
};

/**
 * A VRF between two machines. The remote machine has the address of the other site's server, and answers
 * with a distinct TTL.
 */
const VRF = `ip link add red up type vrf table 10; ip rule add priority 32765 table local protocol kernel; ip rule delete priority 0
for side in near:1 far:2; do name=red-\${side%:*} net=10.88.\${side#*:}; ip netns add $name
  ip link add $name type veth peer name eth0 netns $name; ip link set $name master red up; ip address add $net.1/24 dev $name
  ip -n $name link set eth0 up; ip -n $name address add $net.2/24 dev eth0; ip -n $name route add default via $net.1
done
ip -n red-far address add 192.168.2.10/32 dev eth0; ip route add default via 10.88.2.2 vrf red
ip netns exec red-far sh -c 'echo 99 >/proc/sys/net/ipv4/ip_default_ttl'`;

export const SYSTEMS: Readonly<Record<string, System>> = {
  arm64: {
    machine: { name: "arm64", architecture: "arm64", packages: ["linux-image-cloud-arm64"] },
    setUp: 'test "$(uname -m)" = aarch64',
    proofs: KERNEL_WIREGUARD,
  },
  "oldest-kernel": {
    machine: { ...DEBIAN, name: "oldest", packages: ["linux-image-cloud-amd64/bullseye"], olderSuite: "bullseye" },
    setUp: "uname -r | grep '^5\\.10\\.'",
    moreChecks: testHost,
    proofs: KERNEL_WIREGUARD,
  },
  selinux: {
    machine: SELINUX,
    setUp: 'test "$(getenforce)" = Enforcing',
    events: { "both programs restart": "systemctl restart arctic-dataplane arctic-agent" },
    proofs: { "SELinux still enforces": 'test "$(getenforce)" = Enforcing', ...KERNEL_WIREGUARD },
  },
  apparmor: {
    machine: EQUIPPED,
    setUp: `sed -i -E 's/ flags=\\(complain\\)//; s/, ?complain|complain, ?//' /etc/apparmor.d/usr.sbin.dnsmasq
      systemctl start apparmor; test $(aa-status --enforced) -gt 0`,
    moreChecks: (checks, own, other) =>
      checks.check("the resolver answers under the enforced profile of dnsmasq, and follows a change", async () => {
        for (const [name, address] of Object.entries({ wiki: "192.168.2.10", mail: "192.168.2.11" })) {
          await other.run(`arctic names add ${name} ${address}`);
          const lookup = `nsenter --net=/run/netns/lan busybox nslookup ${name}.arctic.internal 192.168.1.1`;
          await own.waitForOutput(lookup, new RegExp(address));
        }
        await own.run("grep 'dnsmasq (enforce)' /proc/$(busybox pidof dnsmasq | cut -d ' ' -f 1)/attr/current");
        await other.run("for name in wiki mail; do arctic names delete $name --yes; done");
      }),
    proofs: {
      "AppArmor has denied nothing": "! journalctl -k | grep 'apparmor=\"DENIED\"'",
      "the data plane can read that no time service keeps the clock":
        "arctic doctor --timeout 120 2>&1 | grep 'no time service'",
    },
  },
  "network-manager": {
    machine: EQUIPPED,
    setUp: `systemctl mask --now systemd-networkd.socket systemd-networkd; systemctl start NetworkManager
      profile() { nmcli connection add type ethernet con-name $1-fixed ifname $1 ipv4.method manual ipv4.addresses $2 $3; }
      profile eth0 10.77.0.1/24 "ipv4.gateway ${GATEWAY}"; profile lan0 192.168.1.1/24; nmcli device set lan0 managed yes
      for link in eth0 lan0; do nmcli connection up $link-fixed; done`,
    events: {
      "NetworkManager restarts": "systemctl restart NetworkManager; nm-online -s",
      "it applies both profiles again": "for link in eth0 lan0; do nmcli connection up $link-fixed; done",
    },
  },
  networkd: {
    machine: EQUIPPED,
    setUp: `printf '[Match]\\nName=lan0\\n[Network]\\nAddress=192.168.1.1/24\\n' >/etc/systemd/network/lan.network
      networkctl reload; /lib/systemd/systemd-networkd-wait-online -i eth0 -i lan0`,
    events: {
      "systemd-networkd restarts": "systemctl restart systemd-networkd; /lib/systemd/systemd-networkd-wait-online",
      "it configures both links again": "networkctl reconfigure eth0 lan0",
    },
  },
  flowtable: {
    machine: EQUIPPED,
    setUp: `nft 'table inet fast { flowtable fast { hook ingress priority 0; devices = { eth0, lan0 }; };
      chain forward { type filter hook forward priority 0; meta l4proto { tcp, udp } flow add @fast; }; }'`,
    proofs: {
      "the flowtable has taken connections": "conntrack -L | grep OFFLOAD",
    },
  },
  vrf: {
    machine: EQUIPPED,
    setUp: VRF,
    proofs: {
      "a VRF still reaches its own machine at an address of the far LAN":
        "ping -c 1 -W 20 -I red 192.168.2.10 | grep ttl=99; ip netns exec red-near ping -c 1 -W 20 192.168.2.10 | grep ttl=98",
    },
  },
  devices: { machine: EQUIPPED, setUp: "modinfo wireguard", moreChecks: testDevice },
  podman: {
    machine: EQUIPPED,
    setUp: "podman --version",
    install: installByPodman,
    proofs: KERNEL_WIREGUARD,
  },
};

/**
 * Looks up a system by name.
 * @param text a name, or several names joined by `+`.
 * @throws Error if a name is unknown, or if the named systems need different machines.
 */
export function systemNamed(text: string): System {
  const [first, ...others] = text.split("+").map((name) => (Object.hasOwn(SYSTEMS, name) ? SYSTEMS[name] : undefined));
  if (first === undefined || others.includes(undefined))
    throw new Error(`name one or more systems: ${Object.keys(SYSTEMS).join(", ")}`);
  if (others.some((one) => one?.machine !== first.machine))
    throw new Error(`${text} needs several machines: name each alone`);
  const all = [first, ...others];
  return {
    ...Object.assign({}, ...all),
    moreChecks: async (...args) => {
      for (const one of all) await one?.moreChecks?.(...args);
    },
    setUp: all.map((one) => one?.setUp).join("\n"),
    events: Object.assign({}, ...all.map((one) => one?.events)),
    proofs: Object.assign({}, ...all.map((one) => one?.proofs)),
  };
}
