- name: Copy the package
  ansible.builtin.copy:
    src: "{{ arctic_package }}"
    dest: /var/cache/arctic.deb
    mode: "0644"

- name: Install it
  ansible.builtin.apt:
    deb: /var/cache/arctic.deb

- name: Trust the license authority
  ansible.builtin.copy:
    src: "{{ playbook_dir }}/roots.json"
    dest: /etc/arctic/roots.json
    mode: "0644"
  notify: Restart the agent

# The file's other settings and its mode stay. It may hold a secret, such as webhook_url.
- name: Configure the agent
  ansible.builtin.lineinfile:
    path: /etc/arctic/agent.yaml
    regexp: "^license_roots *:"
    line: "license_roots: /etc/arctic/roots.json"
  notify: Restart the agent
