package envelope

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

func TestCompressionDoesNotDependOnEarlierMessages(t *testing.T) {
	noise := make([]byte, 1000)
	rand.NewChaCha8([32]byte{}).Read(noise)
	texts := [][]byte{gossip(1000), make([]byte, 1000), noise, gossip(3000), make([]byte, 2*DatagramBytesMax)}
	used := NewSealer(Default(), nil)
	for i := range texts {
		for k := range texts {
			for _, text := range [][]byte{texts[i], texts[k], texts[i]} {
				want := NewSealer(Default(), nil).compress(bytes.Clone(text), 0)
				if got := used.compress(bytes.Clone(text), 0); !bytes.Equal(got, want) {
					t.Errorf("texts %d and %d: got %d bytes, want %d", i, k, len(got), len(want))
				}
			}
		}
	}
}
