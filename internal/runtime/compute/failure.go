package compute

import "cmp"

// RefuseGoexit calls f, and panics if f ends its goroutine. Otherwise a user's function that calls runtime.Goexit would leave
// part of a batch undone without an error, and the batch would commit.
func RefuseGoexit(f func()) {
	why := any("exec: a function of the pipeline has ended its goroutine (runtime.Goexit, as t.Fatal does); nothing of the batch was applied")
	defer func() {
		if why != nil {
			panic(cmp.Or(recover(), why))
		}
	}()
	f()
	why = nil
}
