# Runs Arctic in containers, without installing the package: podman-compose up -d, or docker compose up -d.
# To run a command: podman exec arctic-cli arctic init --name site-a
services:
  dataplane:
    container_name: arctic-dataplane
    image: arctic
    command: arctic-dataplane
    restart: always
    # The data plane configures the host's network.
    network_mode: host
    cap_drop: [ALL]
    # The data plane needs SYS_ADMIN for its inner network namespace.
    cap_add: [NET_ADMIN, NET_RAW, NET_BIND_SERVICE, SETUID, SETGID, SETPCAP, CHOWN, KILL, SYS_ADMIN]
    # The data plane enables forwarding on individual interfaces in /proc/sys/net, which Docker's AppArmor profile and
    # SELinux forbid.
    security_opt: [systempaths=unconfined, apparmor=unconfined, label=disable]
    devices: [/dev/net/tun]
    environment: { ARCTIC_DATAPLANE_GROUP: arctic }
    volumes: ["run:/run/arctic", "dataplane:/var/lib/arctic/dataplane"]
  agent:
    container_name: arctic-agent
    image: arctic
    command: arctic-agent
    restart: always
    network_mode: host
    user: arctic
    cap_drop: [ALL]
    volumes: ["run:/run/arctic", "agent:/var/lib/arctic/agent", "settings:/etc/arctic:ro"]
  # Root's commands run here. The agent faces the network, so it must not be able to read license.key, which belongs to
  # root, or the operator's credentials, which are in /root.
  cli:
    container_name: arctic-cli
    image: arctic
    command: sleep infinity
    stop_signal: SIGKILL
    restart: always
    network_mode: host
    cap_drop: [ALL]
    # For the agent's files.
    cap_add: [DAC_OVERRIDE, CHOWN, FOWNER, SETUID, SETGID]
    volumes: ["run:/run/arctic", "agent:/var/lib/arctic/agent", "settings:/etc/arctic", "operator:/root"]
volumes: { run: {}, dataplane: {}, agent: {}, settings: {}, operator: {} }
