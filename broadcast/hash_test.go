package broadcast

import (
	"hash/fnv"
	"testing"
)

// Members of different releases compare these hashes.
func TestHashesAreThePublishedFunctions(t *testing.T) {
	for _, text := range []string{"", "a", "web-1"} {
		h := fnv.New64a()
		h.Write([]byte(text))
		if got := Hash(text); got != h.Sum64() {
			t.Errorf("hash of %q is %x, want %x", text, got, h.Sum64())
		}
	}
	if got, want := Mix(0x9e3779b97f4a7c15), uint64(0xe220a8397b1dcdaf); got != want {
		t.Errorf("first output of SplitMix64 is %x, want %x", got, want)
	}
}
