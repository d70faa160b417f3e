---
# Runs files/survey.py on _serf_other, a host outside --limit.
- name: Try to read the key of {{ _serf_other }}
  vars:
    # If the inventory derives the address from inventory_hostname, Ansible would take the name of
    # the delegating host. A task with its own loop cannot correct that.
    ansible_host: "{{ hostvars[_serf_other].ansible_host | default(_serf_other) }}"
  ansible.builtin.command:
    argv: [/usr/bin/python3, -Ic, "{{ _serf_main }}", survey]
    stdin: "{{ {'code': _serf_code} | to_json }}"
  delegate_to: "{{ _serf_other }}"
  register: _serf_survey
  ignore_unreachable: true
  ignore_errors: true
  changed_when: false
  check_mode: false
  no_log: true

- name: Keep the result
  ansible.builtin.set_fact:
    _serf_surveys: "{{ _serf_surveys | default([]) + [[_serf_other, _serf_survey.get('stdout')]] }}"
  no_log: true
