package pgsource

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/internal/format/pgoutput"
)

// This file receives large transactions while they are still running, which PostgreSQL calls streaming. Their frames
// are only kept until the commit, and then take the same path as those of any other transaction. See ADR 0060.

// limitBlocks lowers the size of a block, unless somebody has chosen one. The last block is sent only after the commit.
// A much smaller size would make the server spill more of what it cannot send yet, as after a reconnection.
const limitBlocks = "SELECT set_config(name, '16MB', false) FROM pg_settings " +
	"WHERE name = 'logical_decoding_work_mem' AND source = 'default'"

// chooseProtocol prepares the connection for the best protocol, and returns its options for START_REPLICATION.
func (s *session) chooseProtocol(ctx context.Context) (options string, _ error) {
	// A fork cannot start again, and so could not fall back.
	if s.fallback != nil || s.forked || s.env.NewScratchFile == nil || !canSendEarly(s.stream.ParameterStatus("server_version")) {
		return "proto_version '1'", nil
	}
	return "proto_version '2', streaming 'on'", s.stream.exec(ctx, "start replication", limitBlocks)
}

// canSendEarly reports whether a release keeps its caches right while it alternates between transactions. That takes the
// correction in fixedSenders, which was itself corrected one release later.
func canSendEarly(version string) bool {
	major, minor := releaseOf(version)
	fixed, hadFault := fixedSenders[major]
	return !hadFault || minor > fixed
}

// keep takes the current message, which is part of a block.
func (d *decoder) keep(frame []byte) error {
	switch d.message.Kind {
	case pgoutput.Other:
		return nil
	case pgoutput.StreamStop:
		return d.uncommitted.endBlock()
	case pgoutput.Relation:
		// The server may rely on this description for later transactions, and sends another if it does not hold for them.
		d.takeRelation()
	default:
	}
	return d.uncommitted.add(keptFrame{sub: d.message.SubXID, data: frame})
}

// commitKept applies the transaction that the current message commits.
func (d *decoder) commitKept(ctx context.Context) error {
	commit := d.message
	if err := d.beginTransaction(ctx, commit.XID, commit.CommitStart); err != nil {
		return err
	}
	if err := d.applyKept(ctx); err != nil {
		return err
	}
	d.uncommitted.drop(commit.XID)
	return d.endTransaction(ctx, commit.LSN, commit.Time)
}

func (d *decoder) applyKept(ctx context.Context) error {
	pages, err := d.uncommitted.pages(d.xid)
	if err != nil {
		return d.fallBackOn(err)
	}
	if err := d.checkDefinitions(ctx, d.uncommitted.open[d.xid].began); err != nil {
		return err
	}
	// The transaction describes all its relations itself, and must not replace descriptions that have arrived since.
	latest := d.relations
	d.relations = map[uint32]*announced{}
	defer func() { d.relations = latest }()
	for pages.more() && ctx.Err() == nil {
		frames, err := pages.next()
		if err != nil {
			return d.fallBackOn(err)
		}
		if err := d.applyPage(ctx, frames); err != nil {
			return err
		}
		// Nobody reads the connection meanwhile, which must not look like a silent server.
		d.feedback.heard.Add(1)
		d.feedback.messages.Add(1)
	}
	return context.Cause(ctx)
}

// checkDefinitions falls back unless our tables have kept their definitions since the current transaction began.
//
// A server that notices the rollback of a subtransaction while it sends a block discards the rest of that block,
// including the news that others have changed the catalog. It decodes the remaining changes with the old catalog, and so
// omits the rows of a new partition, for example. The stream need not show any sign of that rollback.
func (d *decoder) checkDefinitions(ctx context.Context, began pgoutput.LSN) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.reviewIfChanged(ctx); err != nil {
		return err
	}
	for _, t := range d.tables {
		known := d.state.Tables[t.Source]
		if known == nil || d.commit < known.Point { // its changes are not taken
			continue
		}
		if known.SeenSince == 0 || known.SeenSince > began {
			return d.fallBackOn(fmt.Errorf("the definition of table %s may have changed during a large transaction", t.Source))
		}
	}
	return nil
}

func (d *decoder) applyPage(ctx context.Context, frames []keptFrame) error {
	if err := d.checkSubtransactions(ctx, frames); err != nil {
		return err
	}
	for _, frame := range frames {
		if err := d.message.DecodeInBlock(frame.data); err != nil {
			return d.fallBackOn(err)
		}
		if err := d.apply(ctx); err != nil {
			return err
		}
	}
	return nil
}

// allSurvive is the condition that none of some XIDs has aborted or been forgotten. It extends each to the 64-bit XID
// that is nearest to the present. One that is in progress belongs to a commit that is not visible yet.
const allSurvive = `
	bool_and(coalesce(pg_xact_status((present + (xid - present)::bit(32)::int)::text::xid8) <> 'aborted', false))
	FROM unnest('{%s}'::bigint[]) AS xid, CAST(pg_snapshot_xmax(pg_current_snapshot())::text AS bigint) AS present`

// checkSubtransactions asks the server whether any of some frames were rolled back. The stream does not always say so:
// it lacks the StreamAbort of a large subtransaction that the server had spilled to its disk before sending it.
func (d *decoder) checkSubtransactions(ctx context.Context, frames []keptFrame) error {
	var subs []string
	var last uint32
	for _, frame := range frames {
		if frame.sub != 0 && frame.sub != last {
			subs = append(subs, strconv.FormatUint(uint64(frame.sub), 10))
			last = frame.sub
		}
	}
	if len(subs) == 0 {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	survive, err := d.control.holds(ctx, "read the outcome of savepoints", allSurvive, strings.Join(subs, ","))
	switch {
	case survive:
		return nil
	case err == nil:
		return d.fallBackOn(errPartlyRolledBack)
	case d.control.IsClosed() || ctx.Err() != nil:
		return err
	default:
		return d.fallBackOn(err)
	}
}
