//go:build real

package conform

import (
	"errors"
	"fmt"
	"reflect"
)

// This file explains why a complete body cannot be decoded.

// decodeBody is decode for a pointer to a struct. It returns errIncomplete unless b begins with a
// whole value. Otherwise its error names a field that has a wrong type.
func decodeBody(b []byte, v any) (int, error) {
	n, err := decode(b, v)
	if err == nil {
		return n, nil
	}
	var whole any
	if _, err := decode(b, &whole); err != nil {
		return n, errors.Join(errIncomplete, err)
	}
	values, _ := whole.(map[any]any)
	for f := range reflect.TypeOf(v).Elem().Fields() {
		value := values[f.Name]
		if _, err := decode(body(value), reflect.New(f.Type).Interface()); err != nil {
			want := either(f.Type.Kind() == reflect.Slice, "bytes", f.Type.String())
			return n, fmt.Errorf("the field %s is %s, but must have the type %s", f.Name, describeValue(f.Name, value), want)
		}
	}
	return n, fmt.Errorf("%s is not a valid body", describeValue("", whole))
}

// bodyTypes has the types of the messages that consist of one body.
var bodyTypes = map[byte]any{
	typePing: ping{}, typeIndirectPing: indirectPing{}, typeAck: ack{}, typeNack: nack{},
	typeSuspect: failureReport{}, typeDead: failureReport{}, typeAlive: alive{}, typeErr: errorReply{},
}

// checkBody returns the error of decodeBody for a message of the gossip layer.
func checkBody(kind byte, b []byte) (err error) {
	if kind == typePushPull {
		_, err = parseState(b)
	} else if v, ok := bodyTypes[kind]; ok {
		_, err = decodeBody(b, reflect.New(reflect.TypeOf(v)).Interface())
	}
	return err
}
