// Package playbook tests the Ansible playbook in cmd/serf/dist/ansible.
//
// The tests with the build tag real run it on hosts with a real systemd, over SSH. They use the
// ansible-playbook in PATH, and the package that "make deb" has built. "make check-playbook" runs
// them. The other Go tests compare the playbook with the manual and with the program's messages.
//
// The folder tables has the tests of the playbook's Python, which need neither hosts nor Ansible.
// "make test-playbook" runs them.
package playbook
