arctic:
  hosts:
    site-a:
      ansible_host: 203.0.113.10
      arctic_networks: [192.168.1.0/24]
    site-b:
      ansible_host: 203.0.113.20
      arctic_networks: [192.168.2.0/24]
  vars:
    ansible_user: root
    # The cluster's rules, as in the section `access` of a compose file. Each site reaches every other.
    arctic_rules:
      - { name: mesh, from: all, to: all }
    # The package that `npm run package` built.
    arctic_package: ../../build/packages/arctic_0.9.0_amd64.deb
