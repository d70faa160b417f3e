package agent

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"serf/agent/shared/file"
	"serf/sim/testutil"
)

func TestTagsFileStoresTags(t *testing.T) {
	path := filepath.Join(t.TempDir(), "tags.json")
	with := func(c *Config) { c.TagsFile = path }
	withWorld(t, func(t *testing.T, w *world) {
		a := w.start(1, with)
		if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("a tags file exists after the start: %v", err)
		}
		if err := a.SetTags(t.Context(), map[string]string{"role": "web", "dc": "east", "old": "x"}); err != nil {
			t.Fatal(err)
		}
		if err := a.UpdateTags(t.Context(), map[string]string{"dc": "west", "kept": "y"}, []string{"old", "kept", "unknown"}); err != nil {
			t.Fatal(err)
		}
		testutil.CheckFile(t, path, "{\n  \"dc\": \"west\",\n  \"kept\": \"y\",\n  \"role\": \"web\"\n}")
		if err := a.UpdateTags(t.Context(), map[string]string{"long": strings.Repeat("x", 600)}, nil); err == nil {
			t.Error("no error for tags that are too long")
		}
		testutil.CheckFile(t, path, "{\n  \"dc\": \"west\",\n  \"kept\": \"y\",\n  \"role\": \"web\"\n}")
	})
	withWorld(t, func(t *testing.T, w *world) {
		a := w.start(1, with)
		if got := a.Tags(); len(got) != 3 || got["dc"] != "west" {
			t.Errorf("tags after a restart: %v", got)
		}
		w.wantLine(a, "[INFO] agent: Restored 3 tag(s) from "+path)
		w.pass(time.Second)
	})
}

func TestTagsAreWrittenAfterDiskHang(t *testing.T) {
	path := filepath.Join(t.TempDir(), "tags.json")
	withWorld(t, func(t *testing.T, w *world) {
		a := w.start(1, func(c *Config) { c.TagsFile = path })
		disk, content := make(chan struct{}), a.tags.file.Content
		a.tags.file.Content = func() []byte { <-disk; return content() }
		if err := a.SetTags(t.Context(), map[string]string{"role": "web"}); !errors.Is(err, file.ErrHangs) {
			t.Errorf("got %v, want %v", err, file.ErrHangs)
		}
		close(disk)
		w.pass(time.Second)
		testutil.CheckFile(t, path, "{\n  \"role\": \"web\"\n}")
	})
}

// The event loop executes the change after the caller has given up.
func TestCanceledTagChangeIsWritten(t *testing.T) {
	path := filepath.Join(t.TempDir(), "tags.json")
	withWorld(t, func(t *testing.T, w *world) {
		a := w.start(1, func(c *Config) { c.TagsFile = path })
		ctx, cancel := context.WithCancel(t.Context())
		returned := make(chan struct{})
		err := a.changeTags(ctx, nil, func(map[string]string) map[string]string {
			cancel()
			<-returned
			return map[string]string{"role": "web"}
		})
		close(returned)
		if !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want %v", err, context.Canceled)
		}
		_ = a.Shutdown()
		testutil.CheckFile(t, path, "{\n  \"role\": \"web\"\n}")
	})
}

func TestTagsFileEncodings(t *testing.T) {
	path := filepath.Join(t.TempDir(), "tags.json")
	for form, content := range testutil.TextForms("{\n  \"city\": \"Köln\"\n}\n") {
		testutil.WriteFile(t, path, content)
		tags, err := readTags(&Config{TagsFile: path})
		if err != nil || tags["city"] != "Köln" {
			t.Errorf("%s: got %q, %v", form, tags, err)
		}
	}
}

func TestInvalidTagsFilePreventsStart(t *testing.T) {
	tests := []struct{ content, want string }{
		{"{", "Failed to decode tags file: unexpected end of JSON input"},
		{"city=K\xf6ln", "Failed to decode tags file: line 1, column 7: the byte 0xf6, which is not valid in UTF-8"},
		{strings.Repeat(" ", 1<<20+1), "Failed to read tags file: "},
	}
	for _, test := range tests {
		path := filepath.Join(t.TempDir(), "tags.json")
		testutil.WriteFile(t, path, test.content)
		withWorld(t, func(t *testing.T, w *world) {
			cfg := w.config(1)
			cfg.TagsFile, cfg.Transport = path, w.endpoint(1)
			_, err := Start(cfg)
			var setup *SetupError
			if !errors.As(err, &setup) || !strings.HasPrefix(err.Error(), test.want) {
				t.Errorf("Start: %v, want a SetupError %q", err, test.want)
			}
			testutil.CheckFile(t, path, test.content)
		})
	}
}
