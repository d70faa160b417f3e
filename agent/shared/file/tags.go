package file

import (
	"errors"
	"fmt"
	"maps"
	"slices"
)

// tagsBytesMax is the maximum size of a tags file. In messages, the tags of a member have at most
// membership.TagsBytesMax bytes.
const tagsBytesMax = 1 << 20

// ReadTags returns the tags in a tags file. It returns the file's content even if that is not
// valid. For a missing file, the error wraps fs.ErrNotExist.
func ReadTags(path string) (tags map[string]string, content []byte, err error) {
	content, err = Read(path, tagsBytesMax)
	if err != nil {
		//lint:ignore ST1005 scripts match on this text
		return nil, nil, fmt.Errorf("Failed to read tags file: %w", err)
	}
	tags, err = decodeTags(content)
	if err != nil {
		//lint:ignore ST1005 scripts match on this text
		return nil, content, fmt.Errorf("Failed to decode tags file: %w\nhint: check the tags file %s", err, path)
	}
	return tags, content, nil
}

// decodeTags reads null as an empty object or an empty value, as HashiCorp Serf does.
func decodeTags(content []byte) (map[string]string, error) {
	var value any
	if err := UnmarshalText(content, &value); err != nil {
		return nil, err
	}
	object, isObject := value.(map[string]any)
	if !isObject && value != nil {
		return nil, errors.New("the file does not contain a JSON object")
	}
	tags := make(map[string]string, len(object))
	for _, name := range slices.Sorted(maps.Keys(object)) {
		switch value := object[name].(type) {
		case string, nil:
			tags[name], _ = value.(string)
		case float64, bool:
			return nil, fmt.Errorf("the value of %q must be quoted", name)
		default:
			return nil, fmt.Errorf("the value of %q must not be an object or an array", name)
		}
	}
	return tags, nil
}
