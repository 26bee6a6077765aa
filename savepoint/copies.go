package savepoint

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/scratch"
)

// copyPrefix begins the names of directories for copies.
const copyPrefix = "copy-"

// MakeCopies creates a directory for copies of a store inside the store's directory, where a copy needs only hard
// links. remove deletes the directory and its content.
func MakeCopies(dir string) (tmp string, remove func() error, err error) {
	tmp, remove, err = scratch.Make(dir, copyPrefix)
	if err != nil {
		return "", nil, fmt.Errorf("a copy of the store: %w", err)
	}
	return tmp, remove, nil
}

// SweepCopies removes copies left by processes that have exited. Their links would keep obsolete files on the disk.
func SweepCopies(dir string) {
	scratch.Sweep(dir, copyPrefix)
	found, _ := filepath.Glob(filepath.Join(dir, copyPrefix+"*"))
	for _, path := range found {
		// A copy's lock file is created before the copy and removed after it, so a copy without one is not in use.
		if strings.HasSuffix(path, scratch.LockSuffix) {
			continue
		}
		if _, err := os.Lstat(path + scratch.LockSuffix); errors.Is(err, fs.ErrNotExist) {
			os.RemoveAll(path) //nolint:errcheck // the next sweep retries
		}
	}
}

// markName is the file that marks a copy as a savepoint in progress. It is empty until the copy's txid is known.
const markName = "savepoint"

// Making describes a savepoint in progress. It may take hours to reach its location, and will then need the ledger
// entries after its txid.
type Making struct {
	Name  string     `json:"name"`
	Txid  batch.Txid `json:"txid"`
	Chain string     `json:"chain"` // as in Info
	Made  Reason     `json:"made,omitempty"`
	// Begun is set while the copy is incomplete; the other fields are then empty. The copy will be at the txid that has
	// committed by now, or a later one.
	Begun bool `json:"-"`
	copy  string
}

// Same reports whether both describe the same savepoint, possibly at different times.
func (m Making) Same(o Making) bool { return m.copy == o.copy }

// InMaking lists the savepoints that any process is creating of the store in dir. A savepoint leaves the list when it
// is complete or has failed.
func InMaking(dir string) ([]Making, error) {
	copies, err := scratch.InUse(dir, copyPrefix)
	if err != nil {
		return nil, err
	}
	var all []Making
	for _, c := range copies {
		b, err := os.ReadFile(filepath.Join(c, markName))
		switch {
		case errors.Is(err, fs.ErrNotExist): // the copy is not for a savepoint, or has not begun
			continue
		case err != nil:
			return nil, err
		}
		m := Making{Begun: len(b) == 0, copy: c}
		if !m.Begun {
			if err := json.Unmarshal(b, &m); err != nil {
				return nil, fmt.Errorf("%s: %w", filepath.Join(c, markName), err)
			}
		}
		all = append(all, m)
	}
	return all, nil
}

// mark marks the copy in tmp as a savepoint in progress. info is nil before the copy has been made.
func mark(tmp string, info *Info) error {
	path := filepath.Join(tmp, markName)
	if info == nil {
		return os.WriteFile(path, nil, 0o600)
	}
	b, err := json.Marshal(Making{Name: info.Name, Txid: info.Txid, Chain: info.Chain, Made: info.Made})
	if err != nil {
		return err
	}
	if err := os.WriteFile(path+partial, b, 0o600); err != nil {
		return err
	}
	return os.Rename(path+partial, path)
}
