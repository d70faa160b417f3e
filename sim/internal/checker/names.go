package checker

import "fmt"

// keptNames checks that no member loses a name conflict. Hosts have unique names, so there is no
// real conflict.
type keptNames struct{}

func (keptNames) Name() string { return "kept-names" }

func (keptNames) See(s *Sight) error {
	if s.Kind == SawConflictLost {
		return fmt.Errorf("n%05d gave up its name, although no other host uses it", s.Host)
	}
	return nil
}
