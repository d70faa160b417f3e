package broadcast

// Members compare sums of hashes to find the broadcasts that they have missed.

// Hash returns the FNV-1a hash of text. It is a part of the format of digests.
func Hash[T string | []byte](text T) uint64 {
	h := uint64(14695981039346656037)
	for i := range len(text) {
		h = (h ^ uint64(text[i])) * 1099511628211
	}
	return h
}

// Mix returns a number in which each bit depends on all bits of x, so that sums of results do not
// cancel out. It is the last step of SplitMix64, and a part of the format of digests.
func Mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}
