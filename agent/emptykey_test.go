package agent

import "testing"

func TestEmptyKeyIsAnError(t *testing.T) {
	if _, err := NewKeyring(nil, []byte{}); err == nil {
		t.Error("an empty key is accepted, and would leave messages unencrypted")
	}
}
