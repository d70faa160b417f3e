package rpc

import (
	"cmp"
	"math"
	"reflect"
	"strings"
	"sync"
	"time"

	"serf/swim/msgpack"
)

// shape describes the values that can be decoded into a type. Input is compared with it first,
// because the library does not check that:
//   - The value is complete, and not nested so deeply that decoding would overflow the stack.
//   - Maps and lists are where the type has them. The library would take any value for a header.
//   - The input is long enough for the declared number of members. Otherwise a list of empty maps
//     would use a hundred times as much memory as input.
//
// A nil shape accepts every complete value.
type shape struct {
	kind      reflect.Kind      // String also for bytes, Int and Uint for all widths
	max       uint64            // of a Uint
	element   *shape            // of a Map or Slice
	fields    map[string]*shape // of a Struct, by their names in the message
	order     []string          // of the fields in the array form, which has no optional ones
	isTextMap bool              // see textMap
}

var shapes sync.Map // from reflect.Type to *shape

func shapeOf(t reflect.Type) *shape {
	s, ok := shapes.Load(t)
	if !ok {
		s, _ = shapes.LoadOrStore(t, newShape(t))
	}
	return s.(*shape)
}

func newShape(t reflect.Type) *shape {
	switch kind, zero := t.Kind(), reflect.Zero(t); {
	case kind == reflect.String, kind == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return &shape{kind: reflect.String}
	case kind == reflect.Bool:
		return &shape{kind: kind}
	case zero.CanInt():
		return &shape{kind: reflect.Int}
	case zero.CanUint():
		return &shape{kind: reflect.Uint, max: math.MaxUint64 >> (64 - t.Bits())}
	case kind == reflect.Map, kind == reflect.Slice:
		return &shape{kind: kind, element: shapeOf(t.Elem()), isTextMap: t == reflect.TypeFor[textMap]()}
	case kind == reflect.Pointer:
		return shapeOf(t.Elem())
	case kind == reflect.Struct && t != reflect.TypeFor[time.Time]():
		return newStructShape(t)
	}
	return nil
}

// newStructShape reads the tags of the fields as the library does.
func newStructShape(t reflect.Type) *shape {
	s := &shape{kind: reflect.Struct, fields: make(map[string]*shape)}
	for _, f := range reflect.VisibleFields(t) {
		name, options, _ := strings.Cut(cmp.Or(f.Tag.Get("codec"), f.Tag.Get("json")), ",")
		isInlined := f.Anonymous && name == ""
		if !f.IsExported() || name == "-" || isInlined {
			continue
		}
		name = cmp.Or(name, f.Name)
		s.fields[name] = shapeOf(f.Type)
		if !strings.Contains(options, "omitempty") {
			s.order = append(s.order, name)
		}
	}
	return s
}

// check reads a value, and returns an error of package msgpack if it does not have the shape.
func (s *shape) check(r *msgpack.Reader) (err error) {
	if s == nil {
		return r.Skip()
	}
	switch s.kind {
	case reflect.String:
		_, err = r.Bytes()
	case reflect.Bool:
		_, err = r.Bool()
	case reflect.Int:
		_, err = r.Int()
	case reflect.Uint:
		_, err = r.Uint(s.max)
	case reflect.Slice:
		err = s.checkList(r)
	default:
		_, err = s.checkMap(r)
	}
	return err
}

// structBytesMin is the length of the shortest struct in a list: a member that has an empty name
// and nothing else.
const structBytesMin = len("\x81\xa4Name\xa0")

func (s *shape) checkList(r *msgpack.Reader) error {
	if rest := r.Rest(); len(rest) > 0 && rest[0] == emptyMap[0] { // the empty table of Lua
		return r.Skip()
	}
	n, err := r.Array()
	if err == nil && s.element != nil && s.element.kind == reflect.Struct && n > len(r.Rest())/structBytesMin {
		return msgpack.ErrShort
	}
	for ; n > 0 && err == nil; n-- {
		err = s.element.check(r)
	}
	return err
}

// isEmptyArray reports whether b begins with an empty array, which is also how PHP encodes an empty
// map.
func isEmptyArray(b []byte) bool {
	r := msgpack.NewReader(b)
	n, isMap, err := r.Container()
	return err == nil && !isMap && n == 0
}

// checkMap checks a map or a struct. With an error it returns the key of the invalid value, if any.
func (s *shape) checkMap(r *msgpack.Reader) (string, error) {
	if s.isTextMap && isEmptyArray(r.Rest()) {
		return "", r.Skip()
	}
	n, err := r.Map()
	if err != nil {
		return "", err
	}
	for range n {
		key, err := r.Bytes()
		if err != nil {
			return "", err
		}
		value := s.element
		if s.kind == reflect.Struct {
			value = s.fields[string(key)]
		}
		if err := value.check(r); err != nil {
			return string(key), err
		}
	}
	return "", nil
}

// checkRequest is like checkMap, but also accepts a struct as an array of its values, which some
// MessagePack libraries send by default. It returns the input for the library, which lacks the
// additional values of an array.
func (s *shape) checkRequest(r *msgpack.Reader) (checked []byte, field string, err error) {
	start := *r
	n, err := r.Array()
	if err != nil {
		*r = start
		field, err = s.checkMap(r)
		return start.Rest(), field, err
	}
	values, names := r.Rest(), s.order[:min(n, len(s.order))]
	for _, name := range names {
		if err := s.fields[name].check(r); err != nil {
			return nil, name, err
		}
	}
	return append(msgpack.AppendArray(nil, len(names)), values[:len(values)-len(r.Rest())]...), "", nil
}
