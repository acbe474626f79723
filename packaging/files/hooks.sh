# Shared functions. The scripts of the deb and RPM packages and install.sh begin with this file.
services="arctic-dataplane.service arctic-agent.service"
check_limit_seconds=30
dataplane_state=/var/lib/arctic/dataplane
# A copy of the unit, which stays while the package is removed.
kept_boot_unit=/etc/systemd/system/arctic-boot-table.service

# version_below FOLDER: prints the version of the agent that is installed under FOLDER.
version_below() { sed -n 's/^ *"version": "\(.*\)".*/\1/p' "$1/usr/lib/arctic/agent/package.json"; }

# backup_from VERSION: prints the path of the backup that an upgrade from VERSION makes.
backup_from() { echo "/var/lib/arctic/backups/before-upgrade-from-$1.backup"; }

systemd_runs() { [ -d /run/systemd/system ]; }

# with_settings_of SERVICE COMMAND...: runs COMMAND with the service's settings from /etc/default.
with_settings_of() (
  if [ -r "/etc/default/$1" ]; then
    set -a
    . "/etc/default/$1"
  fi
  shift
  "$@"
)

make_user() {
  getent passwd arctic >/dev/null ||
    useradd --system --user-group --no-create-home --home-dir /var/lib/arctic --shell /usr/sbin/nologin arctic
  install -d -o arctic -g arctic -m 700 /var/lib/arctic/backups
}

# Node compiles code while it runs. Debian's SELinux policy lets a user's program do that only with this label.
label_node() {
  [ ! -e /sys/fs/selinux/enforce ] || chcon -t unconfined_execmem_exec_t /usr/lib/arctic/bin/node 2>/dev/null || true
}

# Backs up the agent's state, since a newer agent may change its format. Exits if that fails. An earlier backup stays
# until the new one is complete. The backup stays on this host, so it runs as arctic and gets no copy of license.key.
back_up() {
  backup=$(backup_from "$(version_below "")")
  rm -f "$backup.next"
  if said=$(with_settings_of arctic-agent runuser -u arctic -- arctic-agent backup "$backup.next" 2>&1); then
    mv -f "$backup.next" "$backup"
    return
  fi
  # These are the words of released agents that have no peer.
  case $said in *"nothing to back up"* | *"is not the state directory"*) return ;; esac
  echo "arctic: could not back up the state before this upgrade: $said" >&2
  [ "${ARCTIC_UPGRADE_WITHOUT_BACKUP:-}" != 1 ] || return 0
  echo "  Nothing was changed. Correct that, or upgrade with ARCTIC_UPGRADE_WITHOUT_BACKUP=1 in the environment." >&2
  exit 1
}

# warn_if_outdated INSTALLED: the upgrade continues, because the data of every release opens.
warn_if_outdated() {
  case $1 in
    0.[0-8].*)
      echo "arctic: this host has $1, and the new release works only with hosts that have 0.9 or later." >&2
      echo "  If the cluster has other hosts: upgrade to 0.9 first, on each of them. Older hosts carry no traffic with this host." >&2
      echo "  This host keeps its data. Restart it after this upgrade, to end the processes and kernel rules that $1 has left." >&2
      ;;
  esac
}

# refuse_older NEW: exits if a newer version is installed.
refuse_older() {
  installed=$(version_below "")
  if [ "$(printf '%s\n' "$installed" "$1" | sort -V | tail -n 1)" != "$1" ]; then refuse_downgrade "$installed" "$1"; fi
}

# refuse_downgrade INSTALLED NEW: exits, because an older agent may not understand the state of a newer one.
refuse_downgrade() {
  echo "arctic: cannot downgrade from $1 to $2, which may not understand the newer state. To downgrade anyway:" >&2
  echo "  remove arctic without purging it, and install $2. If its agent refuses the state, restore $(backup_from "$2")." >&2
  exit 1
}

# Enables and starts the services. If one fails to start, the installation still succeeds.
first_start() {
  remove_kept_boot_unit
  # A container has no service manager and starts the programs itself.
  command -v systemctl >/dev/null || return 0
  systemctl --quiet enable $services
  systemd_runs || return 0
  systemctl daemon-reload
  systemctl start $services || echo "arctic: a service did not start. See: journalctl -u arctic-dataplane -u arctic-agent" >&2
}

# Starts the services after an upgrade, or after a reinstallation that follows a removal. Units that the administrator
# has disabled do not start.
start_again() {
  remove_kept_boot_unit
  systemd_runs || return 0
  systemctl daemon-reload
  for service in $services; do
    verb=try-restart
    if systemctl --quiet is-enabled "$service"; then
      verb=restart
      # This release may add new units that belong to the service.
      systemctl --quiet enable "$service"
    fi
    systemctl "$verb" "$service" || echo "arctic: a service did not start. See: journalctl -u $service" >&2
  done
  report_findings
}

# Prints anything that hinders the new data plane, such as a missing route or firewall rule. This
# function cannot fail or hang.
report_findings() {
  said=$(with_settings_of arctic-dataplane timeout -s KILL "$check_limit_seconds" arctic-dataplane check </dev/null 2>/dev/null) &&
    return
  [ $? != 137 ] || said="arctic-dataplane check did not finish. Run it to see whether this host lacks a route or a firewall rule."
  # A host that has not joined a cluster has no plan.
  printf '%s\n' "$said" | sed -e '/^$/d' -e '/^no plan was ever applied/d' -e 's/^/arctic: /' >&2 || true
}

# Stops the services, and removes all that carries traffic. The boot table stays, so that traffic for other sites is
# refused and does not leave unencrypted. A later installation continues with the kept plan.
stop_for_good() {
  if systemd_runs; then systemctl stop $services arctic-boot-table.service || true; fi
  kept=$(mktemp -d)
  if [ -e "$dataplane_state/boot.nft" ]; then
    cp -p "$dataplane_state/boot.nft" "$dataplane_state/plan.json" "$kept" || true
    # The cleanup deletes the table arctic, so a copy stands in meanwhile.
    sed 's/table inet arctic\b/&_removing/' "$kept/boot.nft" | nft -f - || true
  fi
  with_settings_of arctic-dataplane arctic-dataplane --cleanup --log-level error ||
    echo "arctic: the kernel still has rules of Arctic; a restart of this host removes them" >&2
  if [ -e "$kept/boot.nft" ]; then keep_guard "$kept"; fi
  rm -r "$kept"
}

# keep_guard FOLDER: loads the boot table in FOLDER, now and at each boot.
keep_guard() {
  cp -p "$1"/* "$dataplane_state"
  # SELinux may not let nft read the file itself.
  cat "$dataplane_state/boot.nft" | nft -f - || echo "arctic: could not load $dataplane_state/boot.nft" >&2
  nft delete table inet arctic_removing || true
  if systemd_runs; then
    cp /usr/lib/systemd/system/arctic-boot-table.service "$kept_boot_unit"
    systemctl --quiet reenable arctic-boot-table.service || true
  fi
  echo "arctic: this host keeps refusing traffic for other sites. To end that, purge arctic, or run:" >&2
  echo "  nft delete table inet arctic; rm $dataplane_state/boot.nft" >&2
}

# An administrator's own unit of that name differs from the package's, and stays.
remove_kept_boot_unit() {
  cmp -s "$kept_boot_unit" /usr/lib/systemd/system/arctic-boot-table.service || return 0
  rm "$kept_boot_unit"
  systemctl --quiet reenable arctic-boot-table.service || true
}

remove_state() {
  nft delete table inet arctic 2>/dev/null || true
  rm -rf /var/lib/arctic /run/arctic /etc/arctic /etc/default/arctic-agent /etc/default/arctic-dataplane
  if getent passwd arctic >/dev/null; then userdel arctic; fi
  rm -f "$kept_boot_unit" /etc/systemd/system/sysinit.target.wants/arctic-boot-table.service
  remove_units
}

remove_units() {
  rm -f /etc/systemd/system/arctic.service /etc/systemd/system/multi-user.target.wants/arctic-agent.service \
    /etc/systemd/system/multi-user.target.wants/arctic-dataplane.service
  if systemd_runs; then systemctl daemon-reload; fi
}
