//go:build real

package httpapi

import (
	"testing"

	"serf/eventbus"
)

func TestPageFindsTheSameServicesAsTheAgent(t *testing.T) {
	ctx := openPage(t, serve(t, newFake(newMember("web1", eventbus.StatusAlive, unusualTags...))), 1440, 900)
	waitForText(ctx, t, "#service-list", "both")
	const want = "stale0 of 1 up, 1 downboth1 of 1 upzero1 of 1 up"
	if got := evaluate[string](ctx, t, "document.querySelector('#service-list').textContent"); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
