# install.sh installs or upgrades Arctic on this host.
# install.sh remove deletes the programs. It keeps the settings, keys and state.
# install.sh purge deletes everything.
set -eu

if [ "$(id -u)" != 0 ]; then
  echo "install.sh: run it as root" >&2
  exit 1
fi

case "${1:-install}" in
  install)
    for program in ip tc nft nsenter setpriv useradd wg; do
      command -v "$program" >/dev/null || missing="${missing:-} $program"
    done
    if [ -n "${missing:-}" ]; then
      echo "install.sh: this host lacks$missing. Install iproute2, nftables, util-linux, passwd and wireguard-tools first." >&2
      exit 1
    fi
    files=$(dirname "$0")/files
    if ldd "$files/usr/lib/arctic/bin/node" 2>/dev/null | grep 'not found' >&2; then
      echo "install.sh: this host lacks these libraries, which Node needs. Install libatomic and libstdc++ first (libatomic1 and libstdc++6 on Debian)." >&2
      exit 1
    fi
    step=first_start
    if [ -e /usr/lib/arctic ]; then
      refuse_older "$(version_below "$files")"
      warn_if_outdated "$(version_below "")"
      back_up
      step=start_again
    fi
    rm -rf /usr/lib/arctic
    # Existing folders keep their modes.
    tar -C "$files" -cf - usr | tar -C / -xpf - --no-same-owner --no-overwrite-dir --keep-directory-symlink
    mkdir -p /etc/arctic
    [ -e /etc/arctic/agent.yaml ] || cp "$files/etc/arctic/agent.yaml" /etc/arctic/
    make_user
    label_node
    $step
    if ! systemd_runs; then
      # systemd would create this folder when it starts the agent.
      install -d -o arctic -g arctic -m 700 /var/lib/arctic/agent
      echo "install.sh: systemd is not running, so start or restart arctic-dataplane and arctic-agent yourself. See docs/tasks/deployments.md."
    fi
    ;;
  remove | purge)
    if [ -e /usr/lib/arctic ]; then stop_for_good; fi
    rm -rf /usr/lib/arctic /usr/share/doc/arctic /usr/bin/arctic /usr/bin/arctic-agent /usr/bin/arctic-dataplane \
      /usr/lib/systemd/system/arctic-*.service \
      /usr/share/bash-completion/completions/arctic /usr/share/fish/vendor_completions.d/arctic.fish \
      /usr/share/man/man1/arctic.1.gz /usr/share/man/man8/arctic-*.8.gz /usr/share/zsh/vendor-completions/_arctic
    if [ "$1" = purge ]; then remove_state; else remove_units; fi
    ;;
  *)
    echo "install.sh: unknown command: $1. Use install.sh, install.sh remove or install.sh purge." >&2
    exit 2
    ;;
esac
