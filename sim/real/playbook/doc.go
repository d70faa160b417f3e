// Package playbook tests the Ansible playbook in cmd/serf/dist/ansible on hosts with a real
// systemd, over SSH. The tests use the ansible-playbook in PATH, and the package that "make deb"
// has built. "make check-playbook" runs them.
package playbook
