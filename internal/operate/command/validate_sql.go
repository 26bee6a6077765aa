package command

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
)

// explainOutline prints a pipeline in SQL for people: what its file declares, and what to know before running it.
func explainOutline(w io.Writer, pl *plan.Plan) error {
	o := pl.Outline
	var b strings.Builder
	fmt.Fprintln(&b, "pipeline", pl.Name)
	for _, line := range o.Settings {
		fmt.Fprintln(&b, " ", line)
	}
	for _, r := range o.Relations {
		fmt.Fprintf(&b, "\n%s %s (%s)\n", r.Kind, r.Name, columnsText(r))
		for _, line := range relationLines(pl, r) {
			fmt.Fprintln(&b, " ", line)
		}
	}
	var shown []section
	for _, s := range sections(pl) {
		switch s.part {
		case "stream", "stage":
			continue
		case "kept":
			s.remarks = slices.DeleteFunc(s.remarks, isAboutResults)
		case "unbounded":
			s.title = "what can grow without bound"
		}
		s.remarks = reworded(o, s.remarks)
		shown = append(shown, s)
	}
	writeSections(&b, shown)
	for i, text := range pl.Report.Warnings {
		if i == 0 {
			fmt.Fprintln(&b)
		}
		fmt.Fprintln(&b, "warning:", text)
	}
	fmt.Fprintf(&b, "\n%s is valid; --internals shows the plan of each query\n", o.File)
	_, err := io.WriteString(w, b.String())
	return err
}

func columnsText(r *plan.Relation) string {
	var all, key []string
	for _, c := range r.Columns {
		all = append(all, c.Name+" "+c.Type)
		if c.PrimaryKey {
			key = append(key, c.Name)
		}
	}
	if key != nil {
		all = append(all, "PRIMARY KEY ("+strings.Join(key, ", ")+")")
	}
	return strings.Join(all, ", ")
}

// relationLines says where the rows of a relation come from, and what happens to them.
func relationLines(pl *plan.Plan, r *plan.Relation) []string {
	lines := slices.Clone(r.Details)
	if len(r.Reads) > 0 {
		lines = append(lines, "reads "+phrase.And(r.Reads))
	}
	if i := slices.IndexFunc(pl.Report.Streams, func(s plan.Remark) bool { return s.What == r.Name }); i >= 0 {
		lines = append(lines, "its rows are "+pl.Report.Streams[i].Says)
	}
	for _, x := range pl.Indexes[r.Name] {
		lines = append(lines, fmt.Sprintf("index %s (%s)", x.Name, x.ColumnsText()))
	}
	for _, part := range r.Parts {
		var columns []string
		for _, c := range pl.SQLColumns[part] {
			columns = append(columns, c.Name)
		}
		lines = append(lines, "maintains "+part+", with "+phrase.And(columns))
	}
	switch {
	case r.Kind == plan.KindSink && !r.Refused:
		lines = append(lines, "writes to "+pl.SinkTraits[r.Name].Destination)
	case r.Unreadable != "":
		lines = append(lines, "cannot be queried: it "+r.Unreadable)
	case r.OnRead != "":
		lines = append(lines, r.OnRead)
	case !r.Stored:
		lines = append(lines, "computed when it is read")
	}
	return lines
}

// isAboutResults reports whether a remark on retention is about a state that the tables and queries determine.
func isAboutResults(r plan.Remark) bool {
	part := plan.PartOf(r)
	return part != "" && part != compute.RejectedState
}

// reworded returns remarks in the words of the file, each once.
func reworded(o *plan.Outline, remarks []plan.Remark) (all []plan.Remark) {
	for _, r := range remarks {
		if part := plan.PartOf(r); part != "" {
			r = plan.Remark{What: o.Label(part), Says: r.Says}
		}
		if !slices.Contains(all, r) {
			all = append(all, r)
		}
	}
	return all
}
