package auth

import (
	"fmt"
	"testing"
)

func TestRolesHaveTheNamesOfTheConfiguration(t *testing.T) {
	if got := fmt.Sprint(None, Metrics, Read, Event, Operator, Operator+1); got != "none metrics read event operator role 5" {
		t.Errorf("got %s", got)
	}
}
