package file

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
)

// A file that is at its end can become idle. That must not happen while its changes would go unnoticed.
func TestNoFileIsAtItsEndWhileTheListingFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := logDir{t, filepath.Join(t.TempDir(), "in")}
		d.must(os.Mkdir(d.dir, 0o755))
		d.log("a")
		r := byHand(t, filepath.Dir(d.dir), Paths("in"))
		r.expect("a")
		expectAtEnd := func(want bool) {
			t.Helper()
			r.em.pollOnce()
			synctest.Wait()
			if st := r.em.Status()[0]; st.AtEnd != want || (st.Err == nil) != want {
				t.Errorf("status %+v; want it at its end: %t", st, want)
			}
		}
		expectAtEnd(true)
		d.must(os.Mkdir(d.path("_delta_log"), 0o755)) // the listing refuses such a table
		expectAtEnd(false)
		d.must(os.Remove(d.path("_delta_log")))
		expectAtEnd(true)

		d.must(os.Remove(d.path("app.log")))
		d.must(os.Symlink("app.log", d.path("app.log"))) // a loop, which not even root can examine
		expectAtEnd(false)
		expectAtEnd(false)
		d.must(os.Remove(d.path("app.log")))
		expectAtEnd(true)
	})
}
