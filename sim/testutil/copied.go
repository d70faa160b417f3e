package testutil

import (
	"reflect"
	"slices"
	"testing"
)

// WantCopied checks that convert passes each field of a configuration on to the field with the same
// name in its result, which is a struct. Fields of nested structs count, too. Each field of the
// result must have such an origin, or be listed as derived.
//
// It changes one field at a time, so that two fields with equal defaults cannot be confused.
func WantCopied[C any](t testing.TB, base C, convert func(C) reflect.Value, derived ...string) {
	t.Helper()
	for field := range convert(base).Type().Fields() {
		if slices.Contains(derived, field.Name) {
			continue
		}
		config := base
		from := findField(reflect.ValueOf(&config).Elem(), field.Name)
		if !from.IsValid() {
			t.Errorf("%T has no field %s", base, field.Name)
			continue
		}
		for range 2 {
			alter(from)
			Want(t, field.Name, summarize(convert(config).FieldByName(field.Name)), summarize(from))
		}
	}
}

// findField returns the named field of v or of a struct in it, or the zero Value.
func findField(v reflect.Value, name string) reflect.Value {
	if found := v.FieldByName(name); found.IsValid() {
		return found
	}
	for field, inner := range v.Fields() {
		if field.IsExported() && inner.Kind() == reflect.Struct {
			if found := findField(inner, name); found.IsValid() {
				return found
			}
		}
	}
	return reflect.Value{}
}

// alter gives v another value. A function, pointer or slice alternates between nil and not nil.
func alter(v reflect.Value) {
	switch {
	case v.CanInt():
		v.SetInt(v.Int() + 1)
	case v.CanUint():
		v.SetUint(v.Uint() + 1)
	case !v.IsZero():
		v.SetZero()
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.Kind() == reflect.Func:
		v.Set(reflect.MakeFunc(v.Type(), nil))
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
	default:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
	}
}

// summarize returns what alter changes of v, which may be an unexported field.
func summarize(v reflect.Value) any {
	switch {
	case v.CanInt():
		return v.Int()
	case v.CanUint():
		return v.Uint()
	}
	return !v.IsZero()
}
