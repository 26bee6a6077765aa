package filesink

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"reflect"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
)

// manifestOf reads the manifest as the documentation tells readers to: its pages, then one entry after the other.
func manifestOf(t *testing.T, p place) []File {
	t.Helper()
	var all []File
	take := func(name string) bool {
		b, err := readAll(t.Context(), p, name)
		if errors.Is(err, fs.ErrNotExist) {
			return false
		}
		must(t, err)
		for line := range strings.Lines(string(b)) {
			var f File
			must(t, json.Unmarshal([]byte(line), &f))
			all = append(all, f)
		}
		return true
	}
	next := 1
	for take(fmt.Sprintf("_manifest/out/pages/%020d.json", next+PageEntries-1)) {
		next += PageEntries
	}
	for take(fmt.Sprintf("_manifest/out/%020d.json", next)) {
		next++
	}
	return all
}

// TestManifest writes more batches than a page has, from several processes, each of which ends between the step that decides and the rest.
func TestManifest(t *testing.T) {
	batches := 2*PageEntries + 7
	if testing.Short() {
		batches -= PageEntries
	}
	everywhere(t, func(t *testing.T, at target) {
		epoch := batch.Epoch(1)
		k := at.claimed(epoch)
		for txid := batch.Txid(1); txid <= batch.Txid(batches); txid++ {
			o := out(txid, epoch, "a", fmt.Sprint(txid))
			must(t, k.Prepare(t.Context(), o))
			if txid%PageEntries > 2 && txid%31 != 0 {
				must(t, k.Commit(t.Context()))
				continue
			}
			must(t, k.journal.take(t.Context(), k.at.Number, k.part))
			epoch++
			k = at.claimed(epoch)
		}
		files := manifestOf(t, k.place)
		names, content := at.files()
		if len(files) != len(names) || len(files) != batches {
			t.Fatalf("%d files, the manifest has %d", len(names), len(files))
		}
		for i, f := range files {
			b := content[names[i]]
			want := File{Version: 1, Entry: uint64(i) + 1, File: names[i], Txid: batch.Txid(i + 1)}
			want.content.Records, want.content.Bytes, want.content.SHA256 = 2, int64(len(b)), fmt.Sprintf("%x", sha256.Sum256(b))
			if !reflect.DeepEqual(f, want) {
				t.Fatalf("%+v, want %+v", f, want)
			}
		}
	})
}

// TestManifestOfPagesAlone: the journal is gone, and so are the entries that a page holds.
func TestManifestOfPagesAlone(t *testing.T) {
	at := memory(t)
	must(t, at.place().create(t.Context(), at.open(Config{}).manifest.page(PageEntries), "", nil))
	deliver(t, at.claimed(1), out(1, 1, "a"))
	if files := manifestOf(t, at.place()); len(files) != 1 || files[0].Entry != PageEntries+1 {
		t.Errorf("%+v", files)
	}
}
