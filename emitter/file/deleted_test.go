package file

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/tridentd/tridentd/emitter"
)

func TestDeletedFilesAreUnlistedAndResumeIfTheyReturn(t *testing.T) {
	for _, ordered := range []bool{false, true} {
		var names []string
		for i := range maxListedDeleted + 2 {
			names = append(names, fmt.Sprintf("upload%03d", i))
		}
		dir := tree(t, names...)
		em := open(t, dir, emitter.Lines, "*")
		em.source.ordered = ordered
		r := mustBegin(t, em, nil)
		for _, name := range names {
			r.want(part(name), name)
			r.idle(part(name))
		}
		last := names[len(names)-1]
		for _, name := range names[:len(names)-1] {
			if err := os.Remove(filepath.Join(dir, name)); err != nil {
				t.Fatal(err)
			}
		}
		r.until("shorter list", func() bool { return len(em.Partitions()) == 1 })
		appendFile(t, filepath.Join(dir, last), "more\n")
		r.want(part(last), "more")

		put(t, filepath.Join(dir, ".returning"), names[0]+"\nagain\n")
		if err := os.Rename(filepath.Join(dir, ".returning"), filepath.Join(dir, names[0])); err != nil {
			t.Fatal(err)
		}
		r.want(part(names[0]), "again")
		r.close()
	}
}
