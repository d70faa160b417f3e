package wire

import (
	"serf/eventbus"
	"serf/swim/msgpack"
)

// tagsMagic is the first byte of metadata that contains a map of tags. In protocol version 2, the
// metadata is a role in plain text, which never starts with this byte.
const tagsMagic = 0xff

// ProtocolWithTags is the first protocol version in which the metadata is a map of tags.
const ProtocolWithTags = 3

// roleTag is the only tag in protocol version 2.
const roleTag = "role"

// AppendTags implements membership.AppendTags, which describes the format.
func AppendTags(dst []byte, version uint8, tags map[string]string) []byte {
	if version < ProtocolWithTags {
		return append(dst, tags[roleTag]...)
	}
	return eventbus.AppendTags(append(dst, tagsMagic), tags)
}

// DecodeTags implements membership.DecodeTags.
func DecodeTags(meta []byte) (map[string]string, error) {
	if len(meta) == 0 || meta[0] != tagsMagic {
		return map[string]string{roleTag: string(meta)}, nil
	}
	r := msgpack.NewReader(meta[1:])
	fail := func(err error) error {
		return &DecodeError{Message: "tags", Offset: 1 + r.Offset(), Err: err}
	}
	n, err := r.Map()
	if err != nil {
		return nil, fail(err)
	}
	var tags map[string]string
	for range n {
		key, err := r.Bytes()
		if err != nil {
			return tags, fail(err)
		}
		value, err := r.Bytes()
		if err != nil {
			return tags, fail(err)
		}
		if tags == nil {
			tags = make(map[string]string, min(n, len(meta)/2))
		}
		tags[string(key)] = string(value)
	}
	return tags, nil
}
