# Runs each stage of .ci/run as a job of its own, and the stage `release` each night.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  stage:
    name: ${{ matrix.stage }}
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ matrix.stage == 'release' && 90 || 45 }}
    strategy:
      fail-fast: false
      matrix:
        stage: ${{ fromJSON(github.event_name == 'schedule' && '["release"]' || '["check", "test", "system", "installs", "lab"]') }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false

      - name: Prepare the kernel
        if: matrix.stage != 'check'
        run: |
          # These stages test wireguard-go, and the data plane would prefer the kernel's WireGuard.
          echo 'install wireguard /bin/false' | sudo tee /etc/modprobe.d/no-wireguard.conf
          # The kernel loads most modules on first use, but not br_netfilter, with which some tests imitate a Docker host.
          sudo modprobe --all tcp_bbr br_netfilter
          # The quickstart's tests create user namespaces without root, which Ubuntu restricts.
          sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0

      # The scripts install packages by their names in Debian 12, and the lab takes its mirror from apt, so the stage
      # runs in a container. Network namespaces and systemd-nspawn need a privileged root. Root works on a copy of the
      # checkout, because git refuses a repository that another user owns.
      - name: Run the stage on Debian 12
        env:
          STAGE: ${{ matrix.stage }}
        run: |
          docker run --rm --init --privileged --tmpfs /run:exec,mode=755 --volume "$PWD:/checkout:ro" node:26-bookworm \
            sh -c 'cp -R /checkout /src && exec /src/.ci/run "$1"' sh "$STAGE"
