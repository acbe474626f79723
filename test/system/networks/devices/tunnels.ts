/** The devices of Arctic's world. Each device runs wg-quick with the file that the CLI prints. */
import type { Child } from "@arctic/testkit/hosts/world.ts";
import type { Cluster } from "../cluster.ts";
import { type DeviceName, isDevice } from "../model/layout.ts";
import type { State } from "../model/state.ts";
import type { Sites } from "../sites.ts";

export interface Tunnels {
  /** Keeps the file that `devices add` has printed. */
  note(line: string, output: string): void;
  /** Keeps a file from the sign-in page. */
  keep(device: DeviceName, file: string): void;
  /**
   * Gives each device its file, and replaces the file only if Arctic reports it as outdated. A deleted device keeps
   * trying with its last file.
   */
  follow(state: State, cluster: Cluster): Promise<void>;
}

function fileIn(output: string): string {
  const [file] = /^\[Interface\]$.*?^PersistentKeepalive = \d+/ms.exec(output) ?? [];
  if (file === undefined) throw new Error("the CLI has printed no complete file");
  return `${file}\n`;
}

async function outdatedDevices(cluster: Cluster): Promise<string[]> {
  const { stdout } = await cluster.run("devices list --json");
  const devices: { name: string; file_status?: { state: string } }[] = JSON.parse(stdout).devices;
  return devices.filter(({ file_status }) => file_status?.state === "outdated").map(({ name }) => name);
}

export function tunnelsOf(sites: Sites): Tunnels {
  const files = new Map<string, string>();
  const running = new Map<DeviceName, { readonly file: string; readonly child: Child }>();
  const use = async (device: DeviceName, file: string) => {
    const old = running.get(device);
    if (old?.file === file) return;
    old?.child.process.stdin?.end("\n");
    await old?.child.waitFor(/^is down$/m);
    // With a resolver in the file, wg-quick would change the resolver of the host that runs the tests.
    const path = await sites.file(`wg-${device}.conf`, file.replace(/^DNS = .*\n/m, ""));
    const child = sites.start(
      device,
      "sh",
      "-ec",
      `wg-quick up ${path}; echo is up; read _; wg-quick down ${path}; echo is down`,
    );
    running.set(device, { file, child });
    await child.waitFor(/^is up$/m);
  };
  return {
    note: (line, output) => {
      const [, device] = /^devices add (\S+)/.exec(line) ?? [];
      if (device !== undefined) files.set(device, fileIn(output));
    },
    keep: (device, file) => void files.set(device, file),
    follow: async (state, cluster) => {
      const names = state.devices.filter(isDevice).flatMap(({ device }) => device?.name ?? []);
      for (const name of names.length === 0 ? [] : await outdatedDevices(cluster)) {
        // Only its owner can get a new file for an enrolled phone, which ignores the file's routes anyway.
        if (!files.has(name) || !names.some((one) => one === name)) continue;
        const key = /^PrivateKey = .*/m.exec(files.get(name) ?? "")?.[0] ?? "";
        const printed = fileIn(await cluster.arctic(`devices update ${name} --new-file`));
        files.set(name, printed.replace(/^# PrivateKey.*/m, key));
      }
      for (const name of names) {
        const file = files.get(name) ?? "";
        // The phone's owner sends everything into the tunnel, whatever the rules say.
        await use(name, name === "phone" ? file.replace(/^AllowedIPs.*/m, "AllowedIPs = 0.0.0.0/0") : file);
      }
    },
  };
}
