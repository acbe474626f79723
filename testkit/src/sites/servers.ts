/** Debian's PostgreSQL and OpenSSH servers on a machine of the sites. They touch none of the host's files. */
import { readdirSync } from "node:fs";
import type { Machine, Sites } from "./sites.ts";

/** The database lives in memory, in its own mount and IPC namespaces. It detects a dead client within 18 s. */
export async function startDatabase(sites: Sites, machine: Machine): Promise<void> {
  const version = Math.max(...readdirSync("/usr/lib/postgresql").map(Number));
  const script = `mount -t tmpfs tmpfs /mnt; cd /mnt
    unprivileged="setpriv --reuid nobody --regid nogroup --clear-groups /usr/lib/postgresql/${version}/bin"
    $unprivileged/initdb --no-sync --no-locale --username app --auth trust data
    echo 'host all all all trust' >>data/pg_hba.conf
    exec $unprivileged/postgres -D data -h 0.0.0.0 -k /mnt -c dynamic_shared_memory_type=mmap -c lc_messages=C \
      -c tcp_keepalives_idle=3 -c tcp_keepalives_interval=3 -c tcp_keepalives_count=5`;
  await sites.start(machine, "unshare", "--ipc", "sh", "-ec", script).waitFor(/ready to accept connections/);
}

/**
 * The server reads neither the machine's configuration nor its keys and passwords. Returns the flags with which `ssh` and
 * `scp` log in as root.
 */
export async function startSshServer(sites: Sites, machine: Machine): Promise<string[]> {
  const key = `${sites.folder}/${machine}-key`;
  await sites.inside(machine, "ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key);
  const shadow = await sites.file(`${machine}-shadow`, "root:*:::::::\n");
  const script = `mount -t tmpfs tmpfs /run; mkdir /run/sshd; mount --bind ${shadow} /etc/shadow
    exec /usr/sbin/sshd -D -e -f /dev/null -h ${key} -o AuthorizedKeysFile=${key}.pub -o StrictModes=no \
      -o 'Subsystem sftp internal-sftp'`;
  await sites.start(machine, "sh", "-ec", script).waitFor(/Server listening/);
  const options = ["IdentitiesOnly=yes", "StrictHostKeyChecking=no", "UserKnownHostsFile=/dev/null"];
  return ["-F", "none", "-i", key, ...options.map((option) => `-o${option}`)];
}
