package valuetable

// Value is the text of a name, with the member that has set it.
type Value struct {
	Value string `json:"value" codec:"Value"`
	By    string `json:"by" codec:"By"`
}

// Values returns the names that are set.
func (t Table) Values() map[string]Value {
	values := make(map[string]Value)
	for name, e := range t.Entries { //order-free: fills a map
		if e.Text != "" {
			values[name] = Value{e.Text, e.By}
		}
	}
	return values
}

// Result is the outcome of a write that has taken effect.
type Result struct {
	// Members is the number of members that have the change, including the writer.
	Members int `json:"members" codec:"Members"`
	// Saved is the number of those that have it on their disk.
	Saved int `json:"saved" codec:"Saved"`
	// Unreached are the members that get the change later, and Unsupported those that never do.
	Unreached   []string `json:"unreached" codec:"Unreached"`
	Unsupported []string `json:"unsupported" codec:"Unsupported"`
	// Confirmed reports that the change survives a restart of all hosts.
	Confirmed bool `json:"confirmed" codec:"Confirmed"`
	// Replaced reports that a concurrent write has already given the name another text.
	Replaced bool `json:"replaced" codec:"Replaced"`
}

// Receipt is what a writer knows about one member after it has sent its table.
type Receipt uint8

// Receipts.
const (
	Failed      Receipt = iota // the member was not asked, because it has failed
	Silent                     // it is alive, and has not replied
	Unsupported                // it is running, and has no values
	Received                   // it has the table in memory only
	Saved                      // it has the table on its disk
)

// Tally returns the result of a write from the receipts of all members, including the writer.
func Tally(names []string, receipts []Receipt) Result {
	r := Result{Unreached: []string{}, Unsupported: []string{}}
	silent := 0
	for i, receipt := range receipts {
		switch receipt {
		case Silent:
			silent++
			r.Unreached = append(r.Unreached, names[i])
		case Failed:
			r.Unreached = append(r.Unreached, names[i])
		case Unsupported:
			r.Unsupported = append(r.Unsupported, names[i])
		case Received:
			r.Members++
		case Saved:
			r.Members++
			r.Saved++
		}
	}
	// A silent member may support values, so the writer's own disk is then not enough.
	r.Confirmed = r.Saved >= min(2, r.Members+silent)
	return r
}
