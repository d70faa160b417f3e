package msgpack

import "math"

// Fields iterates over the fields of a structure, which is a map in any order or an array in the
// order of the names. While More returns true, the caller reads exactly one value for Name. At the
// end, Fault returns the first error.
//
//	f.Begin(names)
//	for f.More() {
//		switch f.Name() {
//		case "SeqNo":
//			m.Sequence = f.Uint32()
//
// If a field occurs twice, the last value is used. Unknown keys and additional array elements are
// skipped. After an error, More returns false, and the results of getters have no meaning.
type Fields struct {
	// R is the underlying Reader. Callers can read types without a getter from it and pass errors
	// to Fail.
	R Reader
	// Field is the index of the current field in the names given to Begin, or -1.
	Field int

	names []string
	left  int // remaining pairs or elements
	isMap bool
	fault error
}

// NewFields returns Fields that read from b. Call Begin next.
func NewFields(b []byte) Fields { return Fields{R: NewReader(b), Field: -1} }

// Begin reads the header of the next structure. names are its fields in the order of the array
// form. Names after an empty one are extensions, which only the map form can have.
func (f *Fields) Begin(names []string) {
	if f.fault != nil {
		return
	}
	f.names, f.Field = names, -1
	f.left, f.isMap, f.fault = f.R.Container()
}

// Inner reads a structure within the current field. read must read exactly one value for the field
// that Name returns, whose index it gets.
func (f *Fields) Inner(names []string, read func(field int)) {
	outer := *f
	f.Begin(names)
	for f.More() {
		read(f.Field)
	}
	if f.fault == nil {
		f.names, f.Field, f.left, f.isMap = outer.names, outer.Field, outer.left, outer.isMap
	}
}

// More advances to the next known field. It returns false at the end or after an error.
func (f *Fields) More() bool {
	for f.fault == nil && f.left > 0 {
		f.left--
		if !f.isMap {
			f.Field++
			if f.Field < len(f.names) && f.names[f.Field] == "" {
				f.Field = len(f.names)
			}
		} else {
			ok := f.key()
			if !ok {
				return false
			}
		}
		if f.Field >= 0 && f.Field < len(f.names) {
			return true
		}
		f.fault = f.R.Skip()
	}
	return false
}

// key reads a key and sets Field to its index, or to -1 if it is unknown. It returns false after an
// error.
func (f *Fields) key() bool {
	f.Field = -1
	key, err := f.R.Bytes()
	if err != nil {
		f.fault = err
		return false
	}
	for i, name := range f.names {
		if name == string(key) && name != "" {
			f.Field = i
			break
		}
	}
	return true
}

// Fail stores err, unless it is nil or there was an earlier error.
func (f *Fields) Fail(err error) {
	if f.fault == nil {
		f.fault = err
	}
}

// FailIn is like Fail, but also sets the field that the error is about, or -1.
func (f *Fields) FailIn(field int, err error) {
	if f.fault == nil {
		f.Field, f.fault = field, err
	}
}

// Fault returns the first error, or nil.
func (f *Fields) Fault() error { return f.fault }

// Name returns the name of the current field, or "" if there is none.
func (f *Fields) Name() string {
	if f.Field < 0 || f.Field >= len(f.names) {
		return ""
	}
	return f.names[f.Field]
}

// Uint reads an unsigned integer up to max.
func (f *Fields) Uint(max uint64) uint64 {
	u, err := f.R.Uint(max)
	f.Fail(err)
	return u
}

// Uint64, Uint32, Uint16 and Uint8 read an unsigned integer of that width.
func (f *Fields) Uint64() uint64 { return f.Uint(math.MaxUint64) }
func (f *Fields) Uint32() uint32 { return uint32(f.Uint(math.MaxUint32)) }
func (f *Fields) Uint16() uint16 { return uint16(f.Uint(math.MaxUint16)) }
func (f *Fields) Uint8() uint8   { return uint8(f.Uint(math.MaxUint8)) }

// Int reads a signed integer.
func (f *Fields) Int() int64 {
	i, err := f.R.Int()
	f.Fail(err)
	return i
}

// Bool reads a boolean.
func (f *Fields) Bool() bool {
	v, err := f.R.Bool()
	f.Fail(err)
	return v
}

// Bytes reads a byte string. It is part of the input, unless it was encoded as an array.
func (f *Fields) Bytes() []byte {
	b, err := f.R.Bytes()
	f.Fail(err)
	return b
}

// Text reads a string.
func (f *Fields) Text() string { return string(f.Bytes()) }

// List reads the header of a list and returns its length, or -1 for nil. It fails if the input is
// too short for the length. A map of n pairs counts as 2n elements.
func (f *Fields) List() int {
	if f.R.IsNil() {
		return -1
	}
	n, isMap, err := f.R.Container()
	f.Fail(err)
	room := len(f.R.Rest()) // each element needs a byte at least
	if isMap {
		n = 2 * min(n, room+1)
	}
	if n > room {
		f.Fail(ErrShort)
	}
	if f.fault != nil {
		return 0
	}
	return n
}

// ListOf reads n elements with take. It returns nil if n is negative or an element fails.
func ListOf[T any](f *Fields, n int, take func() T) []T {
	if n < 0 || f.fault != nil {
		return nil
	}
	list := make([]T, 0, n)
	for range n {
		list = append(list, take())
		if f.fault != nil {
			return nil
		}
	}
	return list
}
