package msgpack

import "math"

// AppendNil appends nil.
func AppendNil(dst []byte) []byte { return append(dst, 0xc0) }

// AppendMap appends the header of a map with n pairs, 0 ≤ n < 2^32.
func AppendMap(dst []byte, n int) []byte {
	switch {
	case n < 16:
		return append(dst, 0x80|byte(n))
	case n <= math.MaxUint16:
		return append(dst, 0xde, byte(n>>8), byte(n))
	}
	return append(dst, 0xdf, byte(n>>24), byte(n>>16), byte(n>>8), byte(n))
}

// AppendArray appends the header of an array with n elements, 0 ≤ n < 2^32.
func AppendArray(dst []byte, n int) []byte {
	switch {
	case n < 16:
		return append(dst, 0x90|byte(n))
	case n <= math.MaxUint16:
		return append(dst, 0xdc, byte(n>>8), byte(n))
	}
	return append(dst, 0xdd, byte(n>>24), byte(n>>16), byte(n>>8), byte(n))
}

// AppendRaw appends the header of a raw value of n bytes. In the old format, strings and byte
// strings are both raw values.
func AppendRaw(dst []byte, n int) []byte {
	switch {
	case n < 32:
		return append(dst, 0xa0|byte(n))
	case n <= math.MaxUint16:
		return append(dst, 0xda, byte(n>>8), byte(n))
	}
	return append(dst, 0xdb, byte(n>>24), byte(n>>16), byte(n>>8), byte(n))
}

// AppendRawString appends s in the old format, as a raw value.
func AppendRawString(dst []byte, s string) []byte {
	return append(AppendRaw(dst, len(s)), s...)
}

// AppendRawBytes is like AppendRawString for a string that is stored as bytes. Nil is encoded as
// the empty string.
func AppendRawBytes(dst, b []byte) []byte {
	return append(AppendRaw(dst, len(b)), b...)
}

// AppendBytes appends b in the old format, as a raw value. Nil is encoded as nil, which receivers
// distinguish from an empty byte string.
func AppendBytes(dst, b []byte) []byte {
	if b == nil {
		return AppendNil(dst)
	}
	return append(AppendRaw(dst, len(b)), b...)
}

// AppendUint appends v in the shortest unsigned format.
func AppendUint(dst []byte, v uint64) []byte {
	switch {
	case v < 128:
		return append(dst, byte(v))
	case v <= math.MaxUint8:
		return append(dst, 0xcc, byte(v))
	case v <= math.MaxUint16:
		return append(dst, 0xcd, byte(v>>8), byte(v))
	case v <= math.MaxUint32:
		return append(dst, 0xce, byte(v>>24), byte(v>>16), byte(v>>8), byte(v))
	}
	return append(dst, 0xcf, byte(v>>56), byte(v>>48), byte(v>>40), byte(v>>32), byte(v>>24), byte(v>>16), byte(v>>8), byte(v))
}

// AppendInt appends v in the shortest signed format: 128 becomes d1 00 80, not cc 80. memberlist
// and Serf encode signed fields in the same way.
func AppendInt(dst []byte, v int64) []byte {
	switch {
	case v >= -32 && v < 128:
		return append(dst, byte(v))
	case v >= math.MinInt8 && v < 0:
		return append(dst, 0xd0, byte(v))
	case v >= math.MinInt16 && v <= math.MaxInt16:
		return append(dst, 0xd1, byte(v>>8), byte(v))
	case v >= math.MinInt32 && v <= math.MaxInt32:
		return append(dst, 0xd2, byte(v>>24), byte(v>>16), byte(v>>8), byte(v))
	}
	return append(dst, 0xd3, byte(v>>56), byte(v>>48), byte(v>>40), byte(v>>32), byte(v>>24), byte(v>>16), byte(v>>8), byte(v))
}

// AppendBool appends a boolean.
func AppendBool(dst []byte, v bool) []byte {
	if v {
		return append(dst, 0xc3)
	}
	return append(dst, 0xc2)
}

// AppendStr8String appends s in the new format: fixstr, str8, str16 or str32. It differs from
// AppendRawString for strings of 32 to 255 bytes.
func AppendStr8String(dst []byte, s string) []byte {
	if n := len(s); n >= 32 && n <= math.MaxUint8 {
		return append(append(dst, 0xd9, byte(n)), s...)
	}
	return AppendRawString(dst, s)
}

// AppendBin appends b in the new format: bin8, bin16 or bin32. Nil is encoded as nil.
func AppendBin(dst, b []byte) []byte {
	n := len(b)
	switch {
	case b == nil:
		return AppendNil(dst)
	case n <= math.MaxUint8:
		dst = append(dst, 0xc4, byte(n))
	case n <= math.MaxUint16:
		dst = append(dst, 0xc5, byte(n>>8), byte(n))
	default:
		dst = append(dst, 0xc6, byte(n>>24), byte(n>>16), byte(n>>8), byte(n))
	}
	return append(dst, b...)
}
