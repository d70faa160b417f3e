package doctor

import (
	"slices"
	"testing"
)

func TestRisksAreShownOnlyWithARestart(t *testing.T) {
	const first = `restarting this agent may be unsafe: deal with the "restart" findings first; `
	marked := Check{Text: "few files", Remedy: "raise the limit" + restartsHere}
	plain, guarded := Check{Text: marked.Text, Remedy: "raise the limit"}, Check{Text: marked.Text, Remedy: first + "raise the limit"}
	risk, shown := Check{ID: riskID, Text: "a drain ends"}, Check{ID: "restart", Text: "a drain ends"}
	foreign := Check{ID: "restart", Remedy: "restart the database"} // of an embedding program
	for name, tt := range map[string]struct{ in, want []Check }{
		"no restart":   {[]Check{risk, foreign}, []Check{foreign}},
		"no risk":      {[]Check{marked, foreign}, []Check{plain, foreign}},
		"a later risk": {[]Check{marked, risk, foreign}, []Check{guarded, foreign, shown}},
		"its own risk": {[]Check{marked, {ID: riskID, Text: marked.Text}}, []Check{plain}},
	} {
		var got []Check
		g := restartGuard{report: func(c Check) { got = append(got, c) }}
		for _, c := range tt.in {
			g.add(c)
		}
		g.flush()
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %+v, want %+v", name, got, tt.want)
		}
	}
}
