package pgsource

import (
	"context"
	_ "embed"
	"encoding/json"
	"strings"

	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/client/receiver"
)

//go:embed drift_stamps.sql
var namedStampsQuery string

// namedStamps has texts that change whenever a definition may have changed. The overloads of a function share one.
type namedStamps struct{ views, functions map[relname.Name]string }

type namedStamp struct {
	relname.Name
	Stamp string
}

// readNamedStamps returns the stamps of those namesakes that the database has.
func readNamedStamps(ctx context.Context, c *conn, namesakes []receiver.Namesake) (namedStamps, error) {
	const op = "check the views and functions"
	var names []string
	for _, n := range namesakes {
		names = append(names, n.Name.Name)
	}
	row, err := c.repeated(ctx, op, "namesakes", strings.ReplaceAll(namedStampsQuery, "$names", nameArray(names)))
	if err != nil {
		return namedStamps{}, err
	}
	var found struct{ Views, Functions []namedStamp }
	if err := json.Unmarshal([]byte(row[0]), &found); err != nil {
		return namedStamps{}, failure(op, err)
	}
	return namedStamps{views: stampsByName(found.Views), functions: stampsByName(found.Functions)}, nil
}

func stampsByName(all []namedStamp) map[relname.Name]string {
	stamps := make(map[relname.Name]string, len(all))
	for _, s := range all {
		stamps[s.Name] = s.Stamp
	}
	return stamps
}
