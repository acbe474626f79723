# Runs Arctic in containers, without installing the package: podman-compose up -d, or docker compose up -d.
# To run a command: podman exec arctic-agent arctic init --name site-a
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
    # If `arctic` runs in this container, it saves the operator's credentials in /etc/arctic.
    environment: { HOME: /etc/arctic }
    volumes: ["run:/run/arctic", "agent:/var/lib/arctic/agent", "settings:/etc/arctic"]
volumes: { run: {}, dataplane: {}, agent: {}, settings: {} }
