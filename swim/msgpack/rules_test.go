package msgpack

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

func TestNewFormatsUseTheShortestHeader(t *testing.T) {
	for n, want := range map[int]string{31: "bf c4", 32: "d9 c4", 255: "d9 c4", 256: "da c5", 65535: "da c5", 65536: "db c6"} {
		text := strings.Repeat("x", n)
		str, bin := AppendStr8String(nil, text), AppendBin(nil, []byte(text))
		if got := fmt.Sprintf("%x %x", str[0], bin[0]); got != want {
			t.Errorf("%d bytes begin with %s, want %s", n, got, want)
		}
		for _, b := range [][]byte{str, bin} {
			r := NewReader(b)
			if got, err := r.Bytes(); string(got) != text || err != nil {
				t.Errorf("%d bytes are read as %d, with error %v", n, len(got), err)
			}
		}
	}
}

func TestArrayIsNotAMap(t *testing.T) {
	for input, want := range map[string]error{"\xc0": nil, "\x90": nil, "\x80": ErrType, "\xde\x00": ErrShort} {
		r := NewReader([]byte(input))
		if _, err := r.Array(); !errors.Is(err, want) {
			t.Errorf("%x: got error %v, want %v", input, err, want)
		}
	}
}

func TestTruncatedValuesAreErrors(t *testing.T) {
	deep := strings.Repeat("\x91\x91\x01", DepthMax)
	for input, read := range map[string]func(*Reader) error{
		"\xdc\x00":            func(r *Reader) error { _, err := r.Bytes(); return err },
		"":                    func(r *Reader) error { _, err := r.Float(); return err },
		"\xdc\x10\x00" + deep: (*Reader).Skip,
	} {
		if r := NewReader([]byte(input)); !errors.Is(read(&r), ErrShort) {
			t.Errorf("%.9x is not too short", input)
		}
	}
}

func TestFirstErrorIsKept(t *testing.T) {
	f := NewFields([]byte("\x80"))
	f.FailIn(0, ErrRange)
	f.Fail(ErrType)
	f.FailIn(1, ErrType)
	if f.Begin([]string{"a", "b"}); f.Fault() != ErrRange || f.Field != 0 || f.Name() != "" {
		t.Errorf("got %v in field %d %q, want the first error", f.Fault(), f.Field, f.Name())
	}
}

func TestExtensionsNeedTheirName(t *testing.T) {
	for input, want := range map[string]string{"\x93\x01\x02\x03": "a", "\x83\xa1a\x01\xa0\x02\xa1b\x03": "a b"} {
		f, names := NewFields([]byte(input)), []string(nil)
		for f.Begin([]string{"a", "", "b"}); f.More(); f.Uint8() {
			names = append(names, f.Name())
		}
		if got := strings.Join(names, " "); got != want || f.Fault() != nil {
			t.Errorf("%x has the fields %q and error %v, want %q", input, got, f.Fault(), want)
		}
	}
}

func TestHeadNeedsTheWholeLengthField(t *testing.T) {
	for input, want := range map[string]error{"\xd9": ErrShort, "\xdb\x00\x00\x00": ErrShort, "\xd9\x01": nil} {
		if _, _, err := Head([]byte(input)); !errors.Is(err, want) {
			t.Errorf("%x: got error %v, want %v", input, err, want)
		}
	}
}

func TestNilAndEmptyBinDiffer(t *testing.T) {
	if got := fmt.Sprintf("%x %x", AppendBin(nil, nil), AppendBin(nil, []byte{})); got != "c0 c400" {
		t.Errorf("got %s, want c0 c400", got)
	}
}

func TestWalkRejectsAValueBeyondItsLimit(t *testing.T) {
	for limit, want := range map[int]error{101: ErrShort, 102: nil} {
		w := Walk{Due: 1}
		if _, err := w.Over([]byte{0xd9, 100}, new(int), limit); !errors.Is(err, want) {
			t.Errorf("limit %d: got error %v, want %v", limit, err, want)
		}
	}
}
