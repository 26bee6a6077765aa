package decide

import (
	"maps"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/plan"
)

// followSinks loads d.Given and d.Marks, and computes d.SinkHistories as they will be after the migration.
func (d *Decision) followSinks(f *Facts) (err error) {
	c := d.Change
	if d.Given, err = f.given(c.Plan); err != nil {
		return err
	}
	if d.Marks, err = f.marks(c.Plan, d.Given); err != nil {
		return err
	}
	d.SinkHistories = map[string]plan.SinkHistory{}
	maps.Copy(d.SinkHistories, c.Was.SinkHistories)
	for i, s := range c.Plan.Sinks {
		if is := c.Is.Sink(s.Name); is != nil && d.Given[i].Txid > 0 {
			d.followSink(is, d.Given[i].Txid, f.Last+1)
		}
	}
	return nil
}

// followSink updates the history of a sink. written is the txid of its last output, and now that of the migration.
func (d *Decision) followSink(is *plan.QuerySink, written, now batch.Txid) {
	was, h := d.Change.Was.Sink(is.Name), d.SinkHistories[is.Name]
	switch {
	case was == nil && is.Upserts && d.Fills(is.State): // a removed sink returns, perhaps to another destination
		h.MovedAt = now
	case was != nil && was.Destination != is.Destination:
		if written > h.MovedAt && !slices.Contains(h.Left, was.Destination) {
			h.Left = append(slices.Clip(h.Left), was.Destination)
		}
		h.MovedAt, h.RekeyedAt = now, 0
	case written < max(h.MovedAt, h.RekeyedAt): // the sink has written nothing since an earlier migration
		return
	default:
		former, differs := d.formerKeys(is)
		if !differs {
			return
		}
		h.Former, h.RekeyedAt = former, now
	}
	d.SinkHistories[is.Name] = h
}

// formerKeys returns the form in which a sink has written its table, and whether the keys there may change.
func (d *Decision) formerKeys(is *plan.QuerySink) (former sinkport.Form, differs bool) {
	former, now := d.Change.Was.SinkForms[is.Name], d.Change.Is.SinkForms[is.Name]
	i := slices.IndexFunc(d.Resends, func(s plandiff.Resend) bool { return s.Name == is.Name })
	if i < 0 || d.Resends[i].Written == nil || !is.Upserts || len(now.Key) == 0 {
		return former, false
	}
	former.Key = now.Key
	if key := d.Resends[i].FormerKey; key != nil {
		former.Key = nil
		for _, c := range key {
			former.Key = append(former.Key, c.Name)
		}
		return former, true
	}
	retyped := slices.ContainsFunc(now.Key, func(column string) bool { return former.Types[column] != now.Types[column] })
	return former, former.Zone != now.Zone || retyped && now.Zone != ""
}
