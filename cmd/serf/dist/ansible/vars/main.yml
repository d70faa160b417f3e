---
# Without pipelining, Ansible writes the input of a step, which has the key, to temporary files.
ansible_pipelining: true
ansible_ssh_pipelining: true
ansible_python_interpreter: /usr/bin/python3

_serf_main: "{{ lookup('file', playbook_dir + '/files/main.py') }}"
_serf_scripts: "{{ query('fileglob', playbook_dir + '/files/*.py') | sort }}"
_serf_code: "{{ dict(_serf_scripts | zip(query('file', *_serf_scripts))) }}"
_serf_folder: "{{ inventory_dir | default('.', true) }}"
