package daemon

import (
	"io"
	"maps"
	"runtime"
	"strconv"
	"testing"

	"serf/cmd/internal/daemon/config"
)

// A second SIGHUP may arrive before the tags of the first are broadcast, or even before its
// goroutine runs. With one processor, the goroutine that was started last runs first.
func TestLastReloadSetsTags(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	a := &agentProcess{
		command: Command{Getenv: func(string) string { return "" }},
		out:     &console{w: io.Discard},
		source:  configSource{flags: config.Layer{"node_name": "n1", "bind": "127.0.0.1:0", "rpc_addr": "127.0.0.1:0"}},
	}
	if err := a.configure(); err != nil {
		t.Fatal(err)
	}
	a.openLog()
	if err := a.startMember(nil, false); err != nil {
		t.Fatal(err)
	}
	defer func() {
		a.stopHandlers()
		_ = a.agent.Shutdown()
	}()
	for i := range 20 {
		loaded := a.config
		for _, v := range []string{"first", "last"} {
			loaded.Tags = map[string]string{"v": v, "i": strconv.Itoa(i)}
			a.applyReload(t.Context(), loaded)
		}
		a.wg.Wait()
		if got := a.agent.Tags(); !maps.Equal(got, loaded.Tags) {
			t.Fatalf("got tags %v, want %v", got, loaded.Tags)
		}
	}
}
