package decl

import (
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/internal/lang/setting"
)

// Digests returns a digest of each top-level setting, by name, for plan.RunSettings.Declared. For a section, it returns
// a digest of each member instead, under the name "section.member".
func (d *Declaration) Digests() map[string]uint64 {
	all := map[string]uint64{}
	for name, n := range d.Settings.All() {
		if len(n.Keys) == 0 {
			all[name] = digestOf(n)
		}
		for member, value := range n.All() {
			all[name+"."+member] = digestOf(value)
		}
	}
	return all
}

func digestOf(n *setting.Node) uint64 {
	h := xxhash.New()
	writeValue(h, n)
	return h.Sum64()
}

// writeValue writes a setting in a form that depends neither on its position nor on the order of its members.
func writeValue(w io.Writer, n *setting.Node) {
	if n == nil {
		return
	}
	fmt.Fprintf(w, "%q %d %d %v %t [", n.Text, n.Int, n.Duration, n.Share, n.Bool)
	for _, item := range n.List {
		writeValue(w, item)
	}
	for _, key := range slices.Sorted(maps.Keys(n.Values)) {
		fmt.Fprintf(w, "%q ", key)
		writeValue(w, n.Values[key])
	}
	fmt.Fprint(w, "]")
}
