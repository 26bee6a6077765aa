package cluster

import "slices"

// Workers returns the names of this worker, the master and the slots' owners, in order. Other workers are idle, and
// not known.
func (st *Status) Workers() []string {
	names := []string{st.Worker, st.Master}
	for i := range st.Slots {
		names = append(names, st.Slots[i].Worker)
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return name == "" })
}
