package migrate

import (
	"context"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

// An edited file is written for the database as it is now, which may no longer fit the import that the store has.

// ImportTimeout bounds one reading of a database's definitions, which waits for migrations that hold locks.
const ImportTimeout = time.Minute

// ReadImport reads the definitions that a file needs, from the database whose views it follows.
func ReadImport(ctx context.Context, file *plan.Plan) (*plan.Import, error) {
	ctx, cancel := context.WithTimeout(ctx, ImportTimeout)
	defer cancel()
	source := file.Following.Views.Open()
	defer source.Close()
	return source.Read(ctx)
}

// Reimport returns p with the current definitions of its database, if its file has been edited since the store's import.
// Otherwise it returns p, as it also does if the database cannot be read and the file fits the store's import.
func Reimport(ctx context.Context, p *plan.Plan, db *pebblestate.DB) (*plan.Plan, error) {
	if p.Following.Views == nil {
		return p, nil
	}
	file := p.AsWritten()
	if stored, err := definition.ImportOf(ctx, db); stored == nil {
		return p, err
	}
	was, mismatch := definition.TypesOn(ctx, db, file)
	if mismatch == nil {
		if edited, err := definition.Differs(ctx, db, was); !edited {
			return p, err
		}
	} else if stored, err := storedVersion(ctx, file, db); err == nil {
		was = stored
	} else {
		return nil, mismatch
	}
	found, err := ReadImport(ctx, file)
	if err == nil {
		err = was.CheckServer(found)
	}
	if err != nil && mismatch == nil {
		return p, nil
	}
	if err != nil {
		return nil, err
	}
	if p, err = CompileEdit(was, file, found); err != nil {
		return nil, batch.NewError(batch.Permanent, batch.CodePlanChanged, "open", err, "correct the file")
	}
	return p, nil
}

// CompileEdit compiles an edited file with the definitions that were read for it. was is the version that it replaces.
// A sink keeps a key that the database's changes would alter, but not one that only the edit alters.
func CompileEdit(was, file *plan.Plan, found *plan.Import) (*plan.Plan, error) {
	found = keepFailures(was.Import(), found)
	is, err := was.WithFile(file, found)
	if err != nil || len(is.Definition.KeptKeys) == 0 {
		return is, err
	}
	unedited, err := was.Importing(found)
	if err != nil {
		return nil, err
	}
	inputs := &plan.Definition{Import: is.Import(), KeptKeys: unedited.Definition.KeptKeys}
	return is.WithStored(inputs, is.Definition.Adopted)
}

// keepFailures returns found without the views and sinks that have failed in an earlier import, so that they do not fail
// an edit of the file. The run tries them again afterwards.
func keepFailures(have, found *plan.Import) *plan.Import {
	for name, cause := range have.Held { // order: it fills a map
		isRetried := have.Partial || have.Relations[name] != ""
		if isRetried && have.Relations[name] == found.Relations[name] && !slices.Contains(have.Deferred, name) {
			found = found.Holding([]string{name}, cause)
		}
	}
	return found
}

// storedVersion compiles the statements and the import of a store with the settings of a file.
func storedVersion(ctx context.Context, file *plan.Plan, db *pebblestate.DB) (*plan.Plan, error) {
	stored, _, err := db.Plan(ctx)
	if err != nil {
		return nil, err
	}
	was, err := definition.Decode(stored.Definition)
	if err != nil {
		return nil, err
	}
	previous, err := definition.CompileScript(file, was.Script)
	if err != nil {
		return nil, err
	}
	return definition.TypesOn(ctx, db, previous)
}
