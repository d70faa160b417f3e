"""The parts of serf's messages that the playbook must match, because no ID tells them apart.

During an upgrade, the playbook also reads the messages of the last release. So if one changes,
match both of its forms until the next release.
sim/real/playbook/sentences_test.go fails if the program no longer has one of these texts.
"""
LIST_IS_CURRENT = "serf render keeps "
LIST_IS_STALE = " has been stale for "
RELOAD_FAILS = "cannot reload"
WRITE_FAILS = "cannot write "
OTHER_KEY = "another encryption key"
HANDLER_CANNOT_RUN = " cannot be run: "
