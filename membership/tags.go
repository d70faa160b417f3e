package membership

import "serf/membership/internal/wire"

// ProtocolWithTags is the first protocol version that announces other tags than the role.
const ProtocolWithTags = wire.ProtocolWithTags

// AppendTags appends tags encoded as the metadata of the gossip protocol. The keys are sorted:
// setting equal tags again must not change the metadata. Below version 3 only the role is encoded.
//
//	[0xff] map of string to string     from version 3; a nil map is c0
//	role                               version 2
func AppendTags(dst []byte, version uint8, tags map[string]string) []byte {
	return wire.AppendTags(dst, version, tags)
}

// DecodeTags decodes metadata. Metadata that does not start with 0xff is a role. An empty map
// is nil. If there is an error, DecodeTags also returns the tags before it.
func DecodeTags(meta []byte) (map[string]string, error) { return wire.DecodeTags(meta) }
