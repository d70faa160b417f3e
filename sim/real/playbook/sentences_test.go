package playbook

import (
	"regexp"
	"testing"
)

// sentences has, for each constant of sentences.py, the file that prints the text, and a regular
// expression for its place there. TEXT stands for the constant's value.
var sentences = map[string]struct{ file, place string }{
	"LIST_IS_CURRENT":    {"cmd/serf/internal/agentcmd/renders.go", `doctor.OK, "TEXT`},
	"LIST_IS_STALE":      {"cmd/serf/internal/agentcmd/renders.go", `"%sTEXT%v: %s"`},
	"RELOAD_FAILS":       {"agent/render/keeper.go", `set\("reload", .*, "TEXT`},
	"WRITE_FAILS":        {"agent/render/keeper.go", `set\("file", .*, "TEXT`},
	"OTHER_KEY":          {"agent/doctor/conclude_peers.go", `text = "[^"]*TEXT`},
	"HANDLER_CANNOT_RUN": {"agent/handler/check.go", `Errorf\("[^"]*TEXT%w"`},
}

func TestProgramHasTheSentencesOfThePlaybook(t *testing.T) {
	constants := regexp.MustCompile(`(?m)^(\w+) = "(.*)"$`).FindAllStringSubmatch(read(t, "cmd/serf/dist/ansible/files/sentences.py"), -1)
	if len(constants) != len(sentences) {
		t.Fatalf("sentences.py has %d constants, but this test knows %d", len(constants), len(sentences))
	}
	for _, constant := range constants {
		name, text := constant[1], constant[2]
		source, ok := sentences[name]
		if !ok {
			t.Fatalf("add %s of sentences.py to this test", name)
		}
		place := regexp.MustCompile("TEXT").ReplaceAllLiteralString(source.place, regexp.QuoteMeta(text))
		if !regexp.MustCompile(place).MatchString(read(t, source.file)) {
			t.Errorf("%s no longer has %q, which the playbook matches as %s; restore the text, or let the playbook match both forms",
				source.file, text, name)
		}
	}
}
