---
# Runs the script files/STEP.py on the host. Its input has secrets, so a second task shows errors.
- name: Step to {{ _serf_title }}
  ansible.builtin.command:
    argv: [/usr/bin/python3, -Ic, "{{ _serf_main }}", "{{ _serf_step }}"]
    stdin: >-
      {{ {'code': _serf_code, 'inventory': _serf_inventory,
          'orders': (_serf_decision.stdout | from_json).orders[inventory_hostname]} | to_json }}
  register: _serf_result
  until: _serf_result.get('rc') != 75  # busy
  retries: 360
  delay: 5
  changed_when: _serf_step in ['change', 'store'] and _serf_result.get('rc') != 75
  failed_when: false
  ignore_errors: true  # after the last retry
  no_log: true

- name: Stop if the step failed
  ansible.builtin.fail:
    msg: >-
      {{ _serf_result.get('stderr') or _serf_result.get('msg') }}
      (The run stops here. Once you fix the cause, the next run will finish the work.)
  when: _serf_result.get('rc') != 0
