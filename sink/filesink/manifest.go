package filesink

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"

	"github.com/tridentd/tridentd/batch"
)

// manifest lists a sink's files for readers, in the order of publication. Each step that publishes files adds one entry
// after those files exist. Entries are numbered from 1. After every PageEntries entries, their lines are also copied to
// one page. Neither entries nor pages are ever modified.
type manifest struct {
	place place
	dir   string
	// recent caches the entries since the last page, by number, so that writing a page rarely needs to read them.
	recent map[uint64][]byte
}

// ManifestDir is the subdirectory that holds the manifests. Hive, Spark and similar readers skip names that begin with
// an underscore.
const ManifestDir = "_manifest"

// PageEntries is how many entries of a manifest a page holds.
const PageEntries = 100

// manifestVersion is the format version of a manifest's lines. Later versions only add fields.
const manifestVersion = 1

// File is one line of a manifest.
type File struct {
	Version int        `json:"tridentd"`
	Entry   uint64     `json:"entry"` // files of one batch share it
	File    string     `json:"file"`  // relative to the sink's directory, with slashes
	Txid    batch.Txid `json:"txid"`
	// First is the first batch of a file that was rolled, and Txid the last.
	First batch.Txid `json:"first_txid,omitempty"`
	content
}

// lines returns the manifest entry of a step, which has one JSON line for each file.
func (st *step) lines() ([]byte, error) {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	for i, c := range st.Contents {
		if err := enc.Encode(File{Version: manifestVersion, Entry: st.Entry, File: st.Files[i], Txid: st.Txid, First: st.First, content: c}); err != nil {
			return nil, err
		}
	}
	return b.Bytes(), nil
}

func (m *manifest) entry(n uint64) string { return path.Join(m.dir, numbered(n)) }

func (m *manifest) page(last uint64) string { return path.Join(m.dir, "pages", numbered(last)) }

// last returns the number of the last entry, whether it exists as its own file or only in a page.
func (m *manifest) last(ctx context.Context) (uint64, error) {
	all, err := numbers(ctx, m.place, m.dir)
	if err != nil {
		return 0, err
	}
	pages, err := numbers(ctx, m.place, path.Dir(m.page(0)))
	return slices.Max(slices.Concat(all, pages, []uint64{0})), err
}

// add writes the entry of a step and, if that entry completes a page, the page. Either may already exist. aside names
// the temporary file.
func (m *manifest) add(ctx context.Context, st *step, aside string) error {
	if len(st.Contents) == 0 {
		return nil
	}
	b, err := st.lines()
	if err != nil {
		return err
	}
	err = createSame(ctx, m.place, m.entry(st.Entry), aside, b)
	if errors.Is(err, fs.ErrExist) {
		return batch.NewError(batch.Permanent, batch.CodeSinkDiffers, "manifest", fmt.Errorf("%s, %s already exists with different content: %w", m.place, m.entry(st.Entry), err),
			"make sure that no other sink of that name writes there; if one did, rename this sink")
	}
	if err != nil {
		return err
	}
	if m.recent == nil {
		m.recent = map[uint64][]byte{}
	}
	m.recent[st.Entry] = b
	if st.Entry%PageEntries != 0 {
		return nil
	}
	if len(m.recent) < PageEntries { // an earlier process may have written the page
		if there, err := m.place.has(ctx, m.page(st.Entry)); there || err != nil {
			return err
		}
	}
	var page []byte
	for n := st.Entry - PageEntries + 1; n <= st.Entry; n++ {
		b, ok := m.recent[n]
		if !ok {
			if b, err = readAll(ctx, m.place, m.entry(n)); err != nil && !errors.Is(err, fs.ErrNotExist) { // skip if deleted
				return err
			}
			m.recent[n] = b
		}
		page = append(page, b...)
	}
	if err := m.place.create(ctx, m.page(st.Entry), aside, page); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	clear(m.recent)
	return nil
}
