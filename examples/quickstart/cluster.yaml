# The quickstart's cluster, as a file for `arctic compose`. `npm start` creates the peers, the networks and the rule
# with commands, so applying this file adds only the service. The addresses belong to the network in host/world.ts.
version: v1

peers:
  - name: alpha # the gateway of the client's LAN
    address: 10.70.0.11:8080
  - name: beta # has no network: it shows that a new peer becomes known to all members
    address: 10.70.0.12:8080
  - name: gamma # the gateway of the server's LAN
    address: 10.70.0.13:8080

networks:
  - { name: client-lan, cidr: 10.71.1.0/24, peer: alpha, groups: [clients] }
  - { name: client-lan6, cidr: "fd71:1::/64", peer: alpha, groups: [clients] }
  - { name: server-lan, cidr: 10.71.3.0/24, peer: gamma, groups: [servers] }
  - { name: server-lan6, cidr: "fd71:3::/64", peer: gamma, groups: [servers] }

# The server also listens on TCP port 5432. No rule names that port, so it stays closed.
access:
  - { name: apps, from: clients, to: servers, ports: [tcp/9000, udp/9001, icmp] }

services:
  # A service with its own address in the client's LAN, which the client uses as next hop. The service is transparent:
  # the server sees the client's address and answers through gamma. Its subnets are in no network, so it
  # needs no rule.
  - name: own-address
    source_peer: alpha
    target_peer: gamma
    fully_transparent: true
    interface:
      enabled: true
      ipv4: 10.71.2.50/24
    routes:
      - priority: 100
        dest_cidr: 10.71.4.0/24
