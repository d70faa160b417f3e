package sim_test

import (
	"fmt"
	"log"
	"time"

	"serf/membership"
	"serf/sim"
)

// This example injects a fault of its own, and compares the protocol with and without one rule.
// docs/internals/simulation.md shows the body of the loop.
func Example() {
	for _, ruleOff := range []bool{false, true} {
		config := membership.DefaultLAN()
		config.Swim.Variant.PingsNotRepeated = ruleOff
		w, err := sim.NewWorld(sim.Options{Seed: 1, Hosts: 10, Cluster: &config})
		check(err)
		check(w.Assemble())
		deaf := &sim.Rule{To: []int{0}, Cut: true}
		for at := time.Duration(0); at < time.Hour; at += 7100 * time.Millisecond {
			w.At(at, func() { w.AddRule(deaf) })
			w.At(at+700*time.Millisecond, func() { w.RemoveRule(deaf) })
		}
		w.Run(time.Hour)
		fmt.Println(w.Suspicions(), "false suspicions")
	}
	// Output:
	// 0 false suspicions
	// 201 false suspicions
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
