# The services of the upgrade test, on the test kit's backbone. Every release must be able to read this file.
version: v1
license: license.json # the test creates one and passes it with --license-file

peers:
  - name: alpha # the gateway of the client's LAN, 10.71.1.0/24
    address: 10.70.0.11:8080
  - name: beta
    address: 10.70.0.12:8080
  - name: gamma # the gateway of the server's networks, 10.71.3.0/24 and 10.71.4.0/24
    address: 10.70.0.13:8080

services:
  # Traffic from the client's LAN to the server's LAN enters at alpha and leaves at gamma. Pegasus carries TCP, and
  # Tempest everything else. The server sees gamma's address.
  - name: server-lan
    source_peer: alpha
    target_peer: gamma
    routes:
      - priority: 100
        source_cidr: 10.71.1.0/24
        dest_cidr: 10.71.3.0/24
      - priority: 100
        source_cidr: fd71:1::/64
        dest_cidr: fd71:3::/64

  # A service with its own address in the client's LAN, which the client uses as next hop. It is transparent: the
  # server sees the client's address and answers through gamma.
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
