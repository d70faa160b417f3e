package snapfile

import (
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"serf/membership/snapshot"
)

// readOnlyDisk opens files only for reading until it is repaired.
type readOnlyDisk struct {
	osDisk
	repaired *atomic.Bool
}

func (d readOnlyDisk) Open(path string, flag int, mode fs.FileMode) (diskFile, error) {
	if flag != os.O_RDONLY && !d.repaired.Load() {
		return nil, &fs.PathError{Op: "open", Path: path, Err: fs.ErrPermission}
	}
	return d.osDisk.Open(path, flag, mode)
}

func TestUnwritableFileIsReadAndWrittenLater(t *testing.T) {
	for _, content := range []string{"", "alive: a 10.0.0.1:7946\n"} {
		for _, repair := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				path, d := filepath.Join(t.TempDir(), "snapshot"), readOnlyDisk{repaired: new(atomic.Bool)}
				if content != "" {
					if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
						t.Fatal(err)
					}
				}
				f := newFile(d, path, nil, snapshot.CompactBytesMin)
				recovered, err := f.open(false)
				if err != nil || len(recovered.Alive) != strings.Count(content, "\n") {
					t.Fatalf("got %+v, %v", recovered, err)
				}
				go f.run()
				f.Append(snapshot.Record{Kind: snapshot.RecordAlive, Name: "b", Addr: netip.MustParseAddrPort("10.0.0.2:7946")})
				time.Sleep(time.Minute)
				d.repaired.Store(repair)
				time.Sleep(2 * retryIntervalMax)
				got, _ := os.ReadFile(path)
				if _, err := f.Trouble(); (err == nil) != repair || strings.HasPrefix(string(got), content+"alive: b") != repair {
					t.Errorf("repaired %v: the trouble is %v, and the file has %q", repair, err, got)
				}
				if err := f.Close(t.Context()); (err == nil) != repair {
					t.Errorf("repaired %v: Close: %v", repair, err)
				}
			})
		}
	}
}
