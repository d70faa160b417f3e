package delivery_test

import (
	"serf/eventbus"
)

func message(ltime uint64, name string, coalesce bool) []byte {
	return eventbus.AppendUser(nil, &eventbus.UserMessage{LTime: ltime, Name: []byte(name), Coalesce: coalesce})
}
