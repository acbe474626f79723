import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { expect } from "vitest";
import { eventually, must } from "./support/commands.ts";
import { testPages } from "./support/pages.ts";
import type { Sites } from "./support/sites.ts";

const PASSWORD = "Made-up-4-tests";
const OWN_FILES = `set -e
for folder in /etc/samba /var/{lib,log,cache}/samba; do mount -t tmpfs -o mode=755 tmpfs $folder; done
mkdir /run/samba /var/lib/samba/private
rm -f /etc/resolv.conf
printf '[libdefaults]\\ndefault_realm = CORP.EXAMPLE\\ndefault_ccache_name = /run/tickets\\n' >/etc/krb5.conf`;

const CONTROLLER = `echo 'nameserver 192.168.2.10' >/etc/resolv.conf
samba-tool domain provision --realm=CORP.EXAMPLE --domain=CORP --server-role=dc --host-ip=192.168.2.10 --adminpass=${PASSWORD} \\
  --option='dns forwarder = 192.168.2.1' --option='vfs objects = dfs_samba4 acl_xattr xattr_tdb'
samba_spnupdate
samba -F -M single --debug-stdout --option='server services = -nbt -dnsupdate -kcc -ntp_signd'`;

const MEMBER = `${OWN_FILES}
printf '[global]\\nsecurity = ads\\nworkgroup = CORP\\nrealm = CORP.EXAMPLE\\n' >/etc/samba/smb.conf
echo ${PASSWORD} >password`;

async function startDirectory(sites: Sites): Promise<void> {
  await must(sites, "site-a", "arctic access delete mesh --yes");
  await must(sites, "client", MEMBER);
  await must(sites, "server", `${OWN_FILES}\n(${CONTROLLER}) >/run/samba.log 2>&1 &`);
  const state = () => sites.run("server", "tail /run/samba.log; dig +tries=1 +time=1 @192.168.2.10 corp.example");
  await expect.poll(state, { timeout: 400_000, interval: 2_000 }).toMatchObject({ code: 0 });
  const zone = `192.168.2.10 2.168.192.in-addr.arpa -U Administrator%${PASSWORD} --use-kerberos=off`;
  await eventually(sites, "server", `samba-tool dns zonecreate ${zone}`);
  await must(sites, "server", `samba-tool dns add ${zone} 10 PTR server.corp.example`);
}

describeUnlessMissing(await missingForWorld(), "the manual's page on Active Directory, against Samba", () => {
  testPages(
    [
      ["connect-two-sites", "exit codes"],
      ["active-directory", "output"],
    ],
    { "start the directory": startDirectory },
    "nat",
  );
});
