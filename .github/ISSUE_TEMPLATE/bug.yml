name: Bug report
description: Arctic does not do what its manual says. Report a vulnerability privately instead.
labels: [bug]
body:
  - type: markdown
    attributes:
      value: |
        **Do not report a vulnerability here**, because issues are public. Follow [SECURITY.md](../blob/main/SECURITY.md) instead.
  - type: input
    id: version
    attributes:
      label: Version
      description: The output of `arctic --version`, or the library's name and version. If your hosts run different versions, list them all.
    validations:
      required: true
  - type: textarea
    id: behaviour
    attributes:
      label: What happened, and what did you expect?
      description: Include the commands and their output. Remove tickets, keys and secrets.
    validations:
      required: true
  - type: textarea
    id: steps
    attributes:
      label: Steps to reproduce
      description: For a library, give a short program.
    validations:
      required: true
  - type: textarea
    id: environment
    attributes:
      label: Hosts and network
      description: >-
        Name the distribution and how you installed Arctic. Say whether each gateway is its LAN's router, and which NAT or firewalls lie between
        the sites. For a library, name the runtime or browser.
  - type: textarea
    id: bugreport
    attributes:
      label: Output of arctic bugreport
      description: |
        Run `arctic bugreport` soon after the failure, and attach the file `arctic-bugreport-TIME.txt` that it writes. The command needs the role `viewer`. `--only PEER` collects one peer's diagnostics, but the file still lists all peers, services and names.

        The file has each peer's versions, state, plan, firewall rules, routes, metrics, recent logs and last crash. It leaves out private keys, tokens, tickets and other secrets. **It does contain the names and addresses of your hosts and networks, so review it before you attach it.**

        The file has no logs of a peer that does not answer. For such a peer, or if the command fails, attach the output of `journalctl -u 'arctic*'` from that host, and review it too. For a library, leave this field empty.
