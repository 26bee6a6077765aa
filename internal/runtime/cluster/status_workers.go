package cluster

import "slices"

// Workers returns the names of this worker, the master and the slots' owners, in order. Other workers are idle, and
// not known.
func (s *Status) Workers() []string {
	names := []string{s.Worker, s.Master}
	for i := range s.Slots {
		names = append(names, s.Slots[i].Worker)
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return name == "" })
}
