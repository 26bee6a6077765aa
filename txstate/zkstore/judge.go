package zkstore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/txstate"
)

// judge returns nil if the store s may overwrite the record found. It may if the record shows a point of the store's
// own history. held are the positions stored with the record.
//
// The digest chain decides, since a restored or recomputed store has another identity and the same history. The
// identity decides only if the ledger no longer has the record's txid.
func judge(ctx context.Context, path, pipeline string, s *txstate.Standing, found *recordNode, held []txstate.Carried) error {
	at := found.Committed.Txid
	switch {
	case found.Pipeline != pipeline:
		return foreign(path, pipeline, fmt.Sprintf("it is the record of pipeline %s, at txid %d of epoch %d, written %s", found.Pipeline, at, found.Epoch, stamp(found.Written)),
			remedyShared(strings.TrimSuffix(path, "/"+recordName)))
	case at == 0:
		return nil // the record shows no committed batch, so overwriting it loses nothing
	case at > s.Txid && found.Store != s.Store && found.Store != "":
		return foreign(path, pipeline, fmt.Sprintf("another store of this pipeline has written it: store %s is at txid %d%s, written %s; this store, %s, is at txid %d%s",
			found.Store, at, listCarried(held), stamp(found.Written), s.Store, s.Txid, listSaved(s.Positions)), remedyAhead)
	case at > s.Txid:
		e := phrase.NewError(batch.Permanent, batch.CodeRecordAhead, "record",
			fmt.Errorf("ZooKeeper's node %s is ahead of the store: it says txid %d%s, written %s; the store is at txid %d%s",
				path, at, listCarried(held), stamp(found.Written), s.Txid, listSaved(s.Positions)), remedyAhead)
		e.Pipeline = pipeline
		return e
	}
	if found.Store == "" {
		return nil // written by an explicit export that knew only the positions
	}
	chain, ok := s.Chain, true
	if at != s.Txid {
		var err error
		if chain, ok, err = s.ChainAt(ctx, at); err != nil {
			return fmt.Errorf("comparing the record in ZooKeeper with the ledger: %w", err)
		}
	}
	switch {
	case ok && chainText(chain) == found.Committed.Chain:
		return nil
	case !ok && found.Store == s.Store:
		return nil
	case !ok:
		return foreign(path, pipeline, fmt.Sprintf("another store of this pipeline, %s, has written it at txid %d, and the ledger of this store, %s, does not retain that txid",
			found.Store, at, s.Store), remedyAhead)
	}
	return foreign(path, pipeline, fmt.Sprintf("it has another history: at txid %d its chain is %s, that of this store is %s; store %s has written it at %s",
		at, found.Committed.Chain, chainText(chain), found.Store, stamp(found.Written)), remedyAhead)
}

// remedyAhead names the export first, because the usual cause is a restored savepoint.
var remedyAhead = phrase.Of("if you restored this store, overwrite the record %s; otherwise pass the right %s, "+
	"or restore a savepoint that is not older", cmdline.ExportToZooKeeper.By(), cmdline.Data)

// remedyShared is the remedy for two pipelines that use the same base znode.
func remedyShared(base string) phrase.Phrase {
	return phrase.Plain("set another zookeeper.id; or, if the other pipeline is retired, run in zkCli: deleteall " + base)
}

func foreign(path, pipeline, text string, fix phrase.Phrase) *batch.Error {
	e := phrase.NewError(batch.Permanent, batch.CodeRecordForeign, "record", fmt.Errorf("ZooKeeper's node %s was not written by this store: %s", path, text), fix)
	e.Pipeline = pipeline
	return e
}

func corruptNodeError(path, pipeline string, cause error) *batch.Error {
	e := phrase.NewError(batch.Permanent, batch.CodeRecordGarbled, "record",
		fmt.Errorf("ZooKeeper's node %s can't be read, and the data directory is empty, so the pipeline's position is unknown: %w", path, cause),
		remedy.StoreMissing)
	e.Pipeline = pipeline
	return e
}

func stamp(t time.Time) string {
	if t.IsZero() {
		return "at an unknown time"
	}
	return t.UTC().Format(time.RFC3339)
}

// shownPositions bounds a list in an error.
const shownPositions = 4

func listCarried(all []txstate.Carried) string {
	return list(len(all), func(i int) (batch.Partition, int64) { return all[i].Partition, all[i].Next })
}

func listSaved(all []txstate.SavedPosition) string {
	all = slices.DeleteFunc(slices.Clone(all), func(p txstate.SavedPosition) bool { return p.Topic == "" })
	return list(len(all), func(i int) (batch.Partition, int64) { return all[i].Partition, all[i].Next })
}

func list(n int, at func(i int) (batch.Partition, int64)) string {
	var parts []string
	for i := range min(n, shownPositions) {
		p, next := at(i)
		parts = append(parts, fmt.Sprintf("%s-%d at %d", p.Topic, p.Number, next))
	}
	if n > shownPositions {
		parts = append(parts, fmt.Sprintf("%d more partitions", n-shownPositions))
	}
	if len(parts) == 0 {
		return ""
	}
	return " (" + strings.Join(parts, ", ") + ")"
}

// findings are the anomalies among znodes that may be overwritten.
type findings struct {
	corrupt map[string]held // nodes whose content can't be read, by path below the base
	lost    []string        // nodes that this run had written and that are gone
	changed []string        // znodes that another client has written since, and that are treated as ours
}

// judgeAll judges every znode. mine is what this run has written or tried to write.
func (r *Record) judgeAll(ctx context.Context, s *txstate.Standing, there map[string]held, mine map[string]mark, rewind bool) (f findings, err error) {
	f.corrupt = map[string]held{}
	// An empty store needs the znodes to show whether the pipeline has run. A readable record is enough for that, even
	// if a page is corrupt.
	_, unread := parseRecord(there[recordName].data)
	unknown := s.Empty && !rewind && len(mine) == 0 && unread != nil
	for _, name := range names(mine) {
		if _, ok := there[name]; !ok && mine[name].last != nil {
			f.lost = append(f.lost, name)
		}
	}
	carried := r.carried(there)
	for _, name := range names(there) {
		node := there[name]
		was, ours := mine[name]
		if isDir(name) || was.is(node.data) {
			continue
		}
		pipeline, err := "", error(nil)
		if name == recordName {
			var rec *recordNode
			if rec, err = parseRecord(node.data); err == nil {
				pipeline = rec.Pipeline
				if rewind && pipeline == r.cfg.Pipeline {
					continue
				}
				if ours && rec.Pipeline == r.cfg.Pipeline && rec.Epoch > s.Epoch {
					return f, foreign(r.full(name), r.cfg.Pipeline, fmt.Sprintf("a later run of this pipeline, of epoch %d, has written it, at txid %d; this run has epoch %d",
						rec.Epoch, rec.Committed.Txid, s.Epoch), phrase.Plain("make sure that one process runs the pipeline, from one data directory"))
				}
				if err := judge(ctx, r.full(name), r.cfg.Pipeline, s, rec, carried); err != nil {
					return f, err
				}
			}
		} else {
			var page *pageNode
			if page, err = parsePage(node.data); err == nil {
				pipeline = page.Pipeline
			}
		}
		switch {
		case err != nil && unknown:
			return f, corruptNodeError(r.full(name), r.cfg.Pipeline, describeUnreadable(node.data, err))
		case err != nil:
			f.corrupt[name] = node
		case pipeline != r.cfg.Pipeline:
			return f, foreign(r.full(name), r.cfg.Pipeline, "it holds positions of pipeline "+pipeline,
				remedyShared(r.cfg.Chroot+r.base))
		case ours:
			f.changed = append(f.changed, name)
		}
	}
	return f, nil
}

// describeUnreadable describes unreadable content: the parse error and the first bytes.
func describeUnreadable(data []byte, err error) error {
	if len(data) == 0 {
		return errors.New("it is empty")
	}
	const shown = 60
	text := string(data[:min(len(data), shown)])
	if len(data) > shown {
		text += "…"
	}
	return fmt.Errorf("%w; it holds %d bytes: %q", err, len(data), text)
}
