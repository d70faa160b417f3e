package broadcast

import "testing"

func TestFIFOKeepsOrderAndReusesMemory(t *testing.T) {
	var f FIFO[int]
	put, got := 0, 0
	for range 10_000 {
		for range 3 {
			f.Push(put)
			put++
		}
		for f.Len() > 5 {
			if v, ok := f.Next(); !ok || v != got {
				t.Fatalf("next: got %d, %v, want %d", v, ok, got)
			}
			got++
		}
	}
	if cap(f.items) > 64 {
		t.Errorf("capacity for %d items although there were at most 8", cap(f.items))
	}
}
