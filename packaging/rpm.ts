import { mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { run } from "./command.ts";
import { type Architecture, release } from "./release.ts";
import { hooks } from "./scripts.ts";
import { CONFIGURATION } from "./tree.ts";

/**
 * Packs the tree as `arctic-VERSION-1.ARCH.rpm` into `target` with rpmbuild, from Debian's package `rpm`. Returns the
 * package's path.
 */
export function packRpm(tree: string, architecture: Architecture, target: string): string {
  const work = `${tree}-rpm`;
  rmSync(work, { recursive: true, force: true });
  mkdirSync(work, { recursive: true });
  const spec = join(work, "arctic.spec");
  writeFileSync(spec, specText(tree));
  run("rpmbuild", ["-bb", "--quiet", "--target", `${architecture.rpm}-linux`, "--define", `_topdir ${work}`, spec]);
  const name = `${release.name}-${release.version}-1.${architecture.rpm}.rpm`;
  renameSync(join(work, "RPMS", architecture.rpm, name), join(target, name));
  rmSync(work, { recursive: true });
  return join(target, name);
}

function specText(tree: string): string {
  const shared = hooks.replaceAll("%", "%%");
  return `# The files are packed as they are: no debug package, no stripping, no automatic dependencies.
%global debug_package %{nil}
%global __os_install_post %{nil}
%define _binary_payload w9.zstdio
%define _build_id_links none
AutoReqProv: no
Name: ${release.name}
Version: ${release.version}
Release: 1
Summary: ${release.summary}
License: ${release.license}
Requires: glibc >= 2.28, libatomic, libstdc++, dnsmasq, iproute, iproute-tc, nftables, shadow-utils, util-linux, wireguard-tools
Recommends: busybox, wireguard-go

%description
${release.description.join("\n")}

%install
cp -a '${tree}/.' '%{buildroot}'

%files
%defattr(-,root,root)
%dir /etc/arctic
%config(noreplace) ${CONFIGURATION}
/usr/bin/arctic*
/usr/lib/arctic
/usr/lib/systemd/system/arctic*
/usr/share/bash-completion/completions/arctic
/usr/share/doc/arctic
/usr/share/fish/vendor_completions.d/arctic.fish
/usr/share/man/man*/arctic*
/usr/share/zsh/vendor-completions/_arctic

%pre
${shared}
if [ "$1" = 2 ]; then
  refuse_older ${release.version}
  warn_if_outdated "$(version_below "")"
  back_up
fi

%post
${shared}
make_user
label_node
if [ "$1" = 1 ]; then first_start; else start_again; fi

%preun
${shared}
if [ "$1" = 0 ]; then systemctl --quiet disable $services; stop_for_good; fi
`;
}
