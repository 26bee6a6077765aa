package inbox

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

// note is what the store has for an inbox besides its segments. No result depends on it.
type note struct {
	// State, Load and Restored store the fields of receiver.Saved with the same names.
	State    []byte   `json:"state,omitempty"`
	Load     []string `json:"load,omitempty"`
	Restored bool     `json:"restored,omitempty"`
	// Position is the position of the last checkpoint when the note was written, and Segments is the number of segments
	// up to it. A checkpoint in a later segment supersedes it.
	Position uint64 `json:"position"`
	Segments uint64 `json:"segments"`
	// Tables has the sources of the last run.
	Tables map[string]declared `json:"tables,omitempty"`
	// Progress describes the copying of tables, for readers.
	Progress string `json:"progress,omitempty"`
	// Supplied is set only in the store of a test: see MarkSupplied.
	Supplied bool `json:"supplied,omitempty"`
	// IsPosts says that the log belongs to Posts. The other fields are then unused.
	IsPosts bool `json:"posts,omitempty"`
	// Answer is the last answer to a standby's mark.
	Answer markAnswer `json:"answer,omitzero"`
}

// declared records how a source's table and columns are declared, and the offset since which that has applied.
type declared struct {
	Layout string `json:"layout"`
	Since  int64  `json:"since"`
	// Identity is the table's name and key, and Columns is plan.Received.ColumnLayouts. Earlier releases stored neither.
	Identity string            `json:"identity,omitempty"`
	Columns  map[string]string `json:"columns,omitempty"`
	// Generated has conversionOf for the generated columns, by name. Earlier releases did not store it.
	Generated map[string]string `json:"generated,omitempty"`
	// CheckedAt is the number of segments that the batches must have read before those columns can be read: see AwaitsCheck.
	CheckedAt uint64 `json:"checked_at,omitempty"`
}

func (n *note) encode() []byte {
	b, _ := json.Marshal(n) //nolint:errchkjson // it has only strings and integers
	return b
}

// readNotes returns the notes of all inboxes, by name.
func readNotes(ctx context.Context, snap *pebblestate.Snapshot) (map[string]note, error) {
	notes, err := readAllNotes(ctx, snap)
	maps.DeleteFunc(notes, func(_ string, n note) bool { return n.IsPosts })
	return notes, err
}

// readAllNotes also returns those of Posts.
func readAllNotes(ctx context.Context, snap *pebblestate.Snapshot) (map[string]note, error) {
	stored, err := pebblestate.InputNotes(ctx, snap)
	notes := map[string]note{}
	for name, b := range stored { // order: a map is made
		var n note
		if err := json.Unmarshal(b, &n); err != nil {
			return nil, corrupt(name, err)
		}
		notes[name] = n
	}
	return notes, err
}

func corrupt(name string, err error) error {
	return phrase.NewError(batch.Permanent, batch.CodeStoreDamaged, "read", fmt.Errorf("the kept input of %s: %w", name, err), remedy.Restore)
}

// Loading is what a store has noted about the copying of tables.
type Loading struct {
	// Progress is the latest description of the copy's progress. It may be empty.
	Progress string
	// Begun says that the store has had an inbox.
	Begun bool
	// Supplied says that no table will be copied: see MarkSupplied.
	Supplied bool
}

// LoadingOf returns what a snapshot's notes say about the copying of tables.
func LoadingOf(ctx context.Context, snap *pebblestate.Snapshot) (l Loading, _ error) {
	notes, err := readNotes(ctx, snap)
	for _, n := range notes { // order: maxima
		l.Progress = max(l.Progress, n.Progress)
		l.Begun = l.Begun || !n.Supplied
		l.Supplied = l.Supplied || n.Supplied
	}
	return l, err
}

// MarkSupplied notes that a test supplies the rows of a plan's replicated tables, so that readers need not wait for a load.
func MarkSupplied(ctx context.Context, db *pebblestate.DB, p *plan.Plan) error {
	n := note{Supplied: true}
	for _, sources := range p.ReceivedByServer() {
		if err := pebblestate.WriteInput(ctx, db, pebblestate.Input{Log: sources[0].Server.Name(), Note: n.encode()}); err != nil {
			return err
		}
	}
	return nil
}

// SavedBy returns what a store has for its receivers, by the names of their servers. Saved.Load has only the tables
// that the user has asked for.
func SavedBy(ctx context.Context, db *pebblestate.DB) (map[string]receiver.Saved, error) {
	snap, err := db.Snapshot()
	if err != nil {
		return nil, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	notes, err := readNotes(ctx, snap)
	saved := map[string]receiver.Saved{}
	for name, n := range notes { // order: a map is made
		in := &Inbox{name: name}
		if _, err := in.recover(ctx, snap); err != nil {
			return nil, err
		}
		saved[name] = receiver.Saved{State: n.State, Position: in.position, Load: n.Load, Restored: n.Restored}
	}
	return saved, err
}

// AttachedExcept lists the servers for which a store has the state of a receiver, sorted.
// It skips some connections without decoding their notes, which grow with their tables.
func AttachedExcept(ctx context.Context, db *pebblestate.DB, except []plan.Connection) (servers []string, _ error) {
	snap, err := db.Snapshot()
	if err != nil {
		return nil, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	stored, err := pebblestate.InputNotes(ctx, snap)
	for _, name := range slices.Sorted(maps.Keys(stored)) {
		if slices.ContainsFunc(except, func(c plan.Connection) bool { return c.Server.Name() == name }) {
			continue
		}
		var n note
		if err := json.Unmarshal(stored[name], &n); err != nil {
			return nil, corrupt(name, err)
		}
		if n.State != nil {
			servers = append(servers, name)
		}
	}
	return servers, err
}

func notesOf(ctx context.Context, db *pebblestate.DB) (map[string]note, error) {
	snap, err := db.Snapshot()
	if err != nil {
		return nil, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	return readNotes(ctx, snap)
}

// editNotes changes the notes of a store whose pipeline is stopped. It writes those for which edit returns true.
func editNotes(ctx context.Context, db *pebblestate.DB, edit func(server string, n *note) bool) error {
	notes, err := notesOf(ctx, db)
	for name, n := range notes { // order: the notes are independent
		if err == nil && edit(name, &n) {
			err = pebblestate.WriteInput(ctx, db, pebblestate.Input{Log: name, Note: n.encode()})
		}
	}
	return err
}

// RequestLoad makes the next run copy the tables of some sources again. The pipeline must be stopped.
func RequestLoad(ctx context.Context, db *pebblestate.DB, sources []string) error {
	return editNotes(ctx, db, func(_ string, n *note) bool { return n.requestLoad(sources) })
}

// requestLoad adds the given sources to n.Load, except those of other inboxes, and reports whether it has added any.
func (n *note) requestLoad(sources []string) bool {
	before := len(n.Load)
	for _, source := range sources {
		if _, has := n.Tables[source]; has && !slices.Contains(n.Load, source) {
			n.Load = append(slices.Clip(n.Load), source)
		}
	}
	return len(n.Load) > before
}

// MarkRestored notes that a store comes from a savepoint: see receiver.Saved.Restored.
func MarkRestored(ctx context.Context, db *pebblestate.DB) error {
	return editNotes(ctx, db, func(_ string, n *note) bool {
		n.Restored = true
		return true
	})
}

// Forget discards the state of a receiver that has been detached from its server. The next run copies all its tables
// again. The pipeline must be stopped.
func Forget(ctx context.Context, db *pebblestate.DB, server string) error {
	return editNotes(ctx, db, func(name string, n *note) bool {
		n.State = nil
		n.Load = nil
		n.Restored = false
		return name == server
	})
}
