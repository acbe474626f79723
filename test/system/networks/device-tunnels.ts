/** The devices of Arctic's world. Each runs wg-quick with the file that the command prints. */
import type { Child } from "../../../packages/dataplane/test/system/support/world.ts";
import type { Cluster } from "./cluster.ts";
import { type DeviceName, isDevice } from "./model/layout.ts";
import type { State } from "./model/state.ts";
import type { Sites } from "./sites.ts";

export interface Tunnels {
  /** Keeps the private key that a command has printed. */
  note(line: string, output: string): void;
  /** Gives each device its present file, if that has changed. A deleted device goes on trying with its last one. */
  follow(state: State, cluster: Cluster): Promise<void>;
}

export function tunnelsOf(sites: Sites): Tunnels {
  const keys = new Map<string, string>();
  const running = new Map<DeviceName, { readonly file: string; readonly child: Child }>();
  const use = async (device: DeviceName, file: string) => {
    const old = running.get(device);
    if (old?.file === file) return;
    old?.child.process.stdin?.end("\n");
    await old?.child.waitFor(/^is down$/m);
    const path = await sites.file(`wg-${device}.conf`, file);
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
      if (device !== undefined) keys.set(device, /^PrivateKey = .*/m.exec(output)?.[0] ?? "");
    },
    follow: async (state, cluster) => {
      for (const { name } of state.devices.filter(isDevice).flatMap(({ device }) => device ?? [])) {
        const printed: string = JSON.parse((await cluster.run(`devices get ${name} --json`)).stdout).file;
        const file = printed.replace(/^# PrivateKey.*/m, keys.get(name) ?? "");
        // The phone's owner sends everything into the tunnel, whatever the rules say.
        await use(name, name === "phone" ? file.replace(/^AllowedIPs.*/m, "AllowedIPs = 0.0.0.0/0") : file);
      }
    },
  };
}
