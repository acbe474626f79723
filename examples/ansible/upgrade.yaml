- name: Upgrade Arctic, one host after the other
  hosts: arctic
  serial: 1
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Copy the package
      ansible.builtin.copy:
        src: "{{ arctic_package }}"
        dest: /var/cache/arctic.deb
        mode: "0644"

    # dpkg installs no dependencies.
    - name: Install the library that Arctic's Node needs
      ansible.builtin.apt:
        name: libatomic1

    # The installation runs on by itself if the line fails meanwhile.
    - name: Install it
      ansible.builtin.command: dpkg --install --skip-same-version --force-confold /var/cache/arctic.deb
      async: 600
      poll: 3
      register: installed
      changed_when: "'Setting up arctic' in installed.stdout"

    - name: Wait until the agent is ready
      ansible.builtin.uri:
        url: "http://127.0.0.1:{{ arctic_api_port | default(8080) }}/readyz"
        use_proxy: false
      register: readiness
      until: readiness.status == 200
      retries: 30
      delay: 2

    - name: Check that a new connection reaches the host
      ansible.builtin.meta: reset_connection

    - name: Connect again
      ansible.builtin.wait_for_connection:
        timeout: 120
