package config

import (
	"testing"

	"serf/sim/testutil"
)

func TestEmptyProtectionIsAnErrorUnlessItIsSetElsewhere(t *testing.T) {
	for name, tt := range map[string]struct {
		file, flags Layer
		environ     []string
		isError     bool
	}{
		"flag":          {flags: Layer{"encrypt_key": ""}, isError: true},
		"path":          {flags: Layer{"rpc_tls_client_ca": ""}, isError: true},
		"variable":      {environ: []string{"SERF_AGENT_RPC_AUTH="}, isError: true},
		"file":          {file: Layer{"encrypt_key": ""}},
		"set elsewhere": {file: Layer{"keyring_file": "keys"}, flags: Layer{"encrypt_key": ""}},
		"no protection": {flags: Layer{"tags_file": ""}},
	} {
		err := Default().Merge(tt.file, tt.flags).CheckProtections(tt.flags, tt.environ)
		testutil.Want(t, name, err != nil, tt.isError)
	}
}
