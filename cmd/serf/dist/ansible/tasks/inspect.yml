---
# This task is first, because no_log would hide the errors of SSH and sudo.
- name: Connect
  ansible.builtin.raw: "{{ lookup('file', playbook_dir + '/files/system.sh') }}"
  register: _serf_system
  changed_when: false
  check_mode: false

- name: Require Debian or Ubuntu
  ansible.builtin.fail:
    msg: "{{ _serf_system.stdout | trim }}"
  when: "'The playbook needs' in _serf_system.stdout"

# The filter "default" would take a variable with a typo in one of its values for an absent one, and
# the run would then remove all tags, settings or files.
- name: Read the variables and the files
  vars:
    _serf_names: "{{ query('varnames', '^serf_') }}"
    _serf_values: "{{ dict(_serf_names | zip(query('vars', *_serf_names))) }}"
  ansible.builtin.set_fact:
    _serf_inventory:
      variables: "{{ _serf_values }}"
      packages: >-
        {{ query('fileglob', [_serf_folder, _serf_values.get('serf_package') | string | expanduser] | path_join) }}
      # One line for each src, with its content in base64.
      sources: |-
        {% for entry in [_serf_values.get('serf_files')] | flatten if entry is mapping and 'src' in entry %}
        {% set path = [_serf_folder, entry.src | string | expanduser] | path_join %}
        :{{ lookup('file', path, rstrip=false) | b64encode if path is file else 'missing' }}
        {% endfor %}
  # For an undefined name, later versions would print the inventory's lines in spite of no_log.
  when: ansible_version.full is version('2.19', '<') or (_serf_values | to_json) is defined
  register: _serf_read
  ignore_errors: true
  no_log: true

# Ansible's whole message can quote the content of a file.
- name: Stop if a variable cannot be read
  ansible.builtin.fail:
    msg: >-
      Ansible cannot evaluate a variable that begins with serf_:
      {{ _serf_read.get('msg', '') | regex_search("'[a-zA-Z0-9_]+' is undefined|no attribute '[a-zA-Z0-9_]+'")
         or 'it may use an undefined name, or a file or the vault password may be missing' }}.
      A template of serf render needs src, or the tag !unsafe before its content.
      Instead of default(omit), leave the field out.
  when: _serf_read is failed or _serf_read is skipped

- name: Upload the package, whose program validates the settings
  ansible.builtin.copy:
    src: "{{ _serf_inventory.packages[0] }}"
    dest: /var/cache/serf-ansible.deb
    mode: "0600"
  when: _serf_inventory.packages | length == 1
  changed_when: false
  check_mode: false
  diff: false

- name: Compare the host with the inventory
  ansible.builtin.command:
    argv: [/usr/bin/python3, -Ic, "{{ _serf_main }}", plan]
    stdin: "{{ {'code': _serf_code, 'inventory': _serf_inventory, 'diff': ansible_diff_mode} | to_json }}"
  register: _serf_plan
  changed_when: false
  failed_when: false
  check_mode: false
  no_log: true

- name: Look at the hosts outside --limit  # noqa run-once
  ansible.builtin.include_tasks: survey.yml
  loop: "{{ groups.serf | reject('in', ansible_play_hosts_all) | list }}"
  loop_control: {loop_var: _serf_other}
  run_once: true

- name: Find the key and the order of the hosts  # noqa run-once
  vars:
    ansible_become: false
    ansible_connection: local
    ansible_python_interpreter: "{{ ansible_playbook_python }}"
    _serf_plans: "{{ ansible_play_hosts_all | map('extract', hostvars, '_serf_plan') | list }}"
  ansible.builtin.command:
    argv: ["{{ ansible_playbook_python }}", -Ic, "{{ _serf_main }}", decide]
    stdin: >-
      {{ {'code': _serf_code, 'listed': groups.serf, 'lock_out': serf_lock_out | default(none),
          'plans': ansible_play_hosts_all | zip(_serf_plans | map(attribute='stdout', default=''),
                                               _serf_plans | map(attribute='stderr', default='')) | list,
          'surveys': _serf_surveys | default([])} | to_json }}
  delegate_to: localhost
  run_once: true
  register: _serf_decision
  changed_when: false
  failed_when: false
  check_mode: false
  no_log: true

- name: Stop if the inspection found a problem  # noqa run-once
  ansible.builtin.debug:  # which prints one problem per line, unlike fail
    msg: "{{ ['No host was changed.'] + (_serf_decision.get('stderr_lines') or [_serf_decision.get('msg')]) }}"
  failed_when: true
  run_once: true
  when: _serf_decision.get('rc') != 0

- name: Show the changes
  vars:
    _serf_changes: "{{ (_serf_decision.stdout | from_json).changes[inventory_hostname] }}"
  ansible.builtin.debug:
    msg: "{{ _serf_changes }}"
  when: _serf_changes | length > 0
  changed_when: ansible_check_mode

- name: Select the hosts to change  # noqa run-once
  ansible.builtin.set_fact:
    _serf_order: "{{ (_serf_decision.stdout | from_json).order }}"
  delegate_to: localhost
  delegate_facts: true
  run_once: true
  when: not ansible_check_mode
