package datadir

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/client/storm"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/state"
)

// importedStates reads the rows of each state from its file. Errors name the line.
func importedStates(
	pl *plan.Plan, files map[string]string, form storm.Format, moves []ImportMove,
) ([]compute.ImportedState, error) {
	var all []compute.ImportedState
	for _, name := range slices.Sorted(maps.Keys(files)) {
		schema, zero, err := importable(pl, name)
		if err != nil {
			return nil, err
		}
		enc, err := query.NewEncoder(schema, zero)
		if err != nil {
			return nil, cmdline.UsageError(fmt.Errorf("no rows can be imported: %w", err))
		}
		current, err := tridentTxid(pl, schema, moves)
		if err != nil && form != storm.Plain {
			return nil, err
		}
		f, err := os.Open(files[name])
		if err != nil {
			return nil, cmdline.UsageErrorf("%s: %w", phrase.State(name), err)
		}
		rows, err := readRows(f, files[name], enc, form, current)
		if err = errors.Join(err, f.Close()); err != nil {
			return nil, err
		}
		all = append(all, compute.ImportedState{Schema: schema, Rows: rows})
	}
	return all, nil
}

// tridentTxid returns the first uncommitted transaction of the Trident streams that feed a state, or 0 if their
// positions do not come from Trident. Storm numbers the transactions of unconnected streams separately.
func tridentTxid(pl *plan.Plan, schema state.Schema, moves []ImportMove) (int64, error) {
	defined := pl.Define([]state.Schema{schema})
	sources := defined.SourcesOf(defined.States[0].Paths) // none: any source may feed it
	var first *storm.Position
	for _, m := range moves {
		switch {
		case m.Found == nil || len(sources) > 0 && !slices.Contains(sources, m.Source):
		case first == nil:
			first = m.Found
		case first.Current != m.Found.Current:
			return 0, cmdline.UsageErrorf("%s is computed from topics %s and %s, whose Trident streams are at txids %d and "+
				"%d, so its values cannot be matched with the offsets. Deactivate the topology, wait until no batch is in "+
				"flight, and import the current values with --state-format plain",
				phrase.State(schema.Name), first.Topic, m.Found.Topic, first.Current, m.Found.Current)
		}
	}
	if first == nil {
		return 0, nil
	}
	return first.Current, nil
}

// importable returns the schema of the named state, and the function that makes its zero value if it has one.
func importable(pl *plan.Plan, name string) (state.Schema, func() []byte, error) {
	var have []string
	for _, e := range pl.Exchanges {
		if e.OwnState() == nil {
			continue
		}
		st := e.OwnState()
		if st.UserTimers { // an updater's values are an ordinary table
			st = e.Rows()
		}
		switch {
		case st.Schema.Name != name:
		case st.Derived:
			return st.Schema, nil, nil
		default:
			return st.Schema, st.Zero, nil
		}
		have = append(have, st.Schema.Name)
	}
	for _, p := range pl.Persists {
		if p.Schema.Name == name {
			return p.Schema, nil, nil
		}
		have = append(have, p.Schema.Name)
	}
	hint := ""
	if near, ok := names.Nearest(name, have); ok {
		hint = fmt.Sprintf("; did you mean %s?", near)
	}
	return state.Schema{}, nil, cmdline.UsageErrorf("the pipeline keeps no state %q%s", name, hint)
}

// readRows reads one JSON object per line.
func readRows(r io.Reader, name string, enc *query.Encoder, form storm.Format, current int64) ([]compute.ImportedRow, error) {
	var rows []compute.ImportedRow
	var errs []error
	lines := map[string]int{} // the line of each key
	b := bufio.NewReader(r)
	for n := 1; ; n++ {
		line, err := b.ReadBytes('\n')
		if err != nil && !errors.Is(err, io.EOF) {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		if len(bytes.TrimSpace(line)) > 0 {
			row, ok, err := importedRow(line, enc, form, current)
			switch before, twice := lines[string(row.Key)]; {
			case err != nil:
				errs = append(errs, fmt.Errorf("%s:%d: %w", name, n, err))
			case ok && twice:
				errs = append(errs, fmt.Errorf("%s:%d: its key was given in line %d already", name, n, before))
			case ok:
				lines[string(row.Key)] = n
				rows = append(rows, row)
			}
		}
		if err != nil {
			break
		}
	}
	if len(errs) > 0 {
		return nil, cmdline.UsageError(few(errs))
	}
	return rows, nil
}

// importedRow encodes one line. ok is false for a key that only an uncommitted Trident transaction has written.
func importedRow(line []byte, enc *query.Encoder, form storm.Format, current int64) (row compute.ImportedRow, ok bool, err error) {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(line, &fields); err != nil {
		return row, false, fmt.Errorf("not a JSON object: %w", err)
	}
	values, absent := 0, 0
	for _, c := range enc.Values() {
		stored, there := fields[c.Name]
		if !there {
			continue // the encoder reports it
		}
		settled, there, err := form.Settle(stored, current)
		if err != nil {
			return row, false, fmt.Errorf("column %s: %w", c.Name, err)
		}
		values++
		if !there {
			absent++
		}
		fields[c.Name] = settled
	}
	switch {
	case absent > 0 && absent == values:
		return row, false, nil
	case absent > 0:
		return row, false, errors.New("only some of its values existed before the uncommitted transaction")
	}
	row.Key, row.Value, err = enc.Row(fields)
	return row, err == nil, err
}
