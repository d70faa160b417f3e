//go:build real

package httpapi

import (
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
)

func TestStartTimeIsKnownWithoutTheTimeOfTheBoot(t *testing.T) {
	if stat, _ := os.ReadFile("/proc/stat"); len(stat) > 0 {
		const hide = `mount --bind /dev/null /proc/stat && exec "$0" "$1"`
		cmd := exec.Command("unshare", "-rm", "sh", "-c", hide, os.Args[0], "-test.run="+t.Name())
		if output, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("without /proc/stat: %v: %s", err, output)
		}
		return
	}
	_, text := request(t, "GET", serve(t, newFake(web1))+"/metrics", "")
	_, text, _ = strings.Cut(text, "\nprocess_start_time_seconds ")
	text, _, _ = strings.Cut(text, "\n")
	if got, _ := strconv.ParseFloat(text, 64); int64(got) != initTime.Unix() {
		t.Errorf("got the start time %q, want %d", text, initTime.Unix())
	}
}
