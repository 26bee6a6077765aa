package pgsource

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// errStalled ends the stream of a session whose pipeline does not take more.
var errStalled = errors.New("the pipeline takes no more changes")

// follow streams the slot's changes until the session ends.
func (s *session) follow(parent context.Context) error {
	probed, err := s.runProbe(parent)
	if err == nil && !s.hasReviewed(probed) {
		_, err = s.review(parent)
	}
	if err != nil {
		return err
	}
	if err := s.startReplication(parent); err != nil {
		return err
	}
	if err := s.announceLosses(parent); err != nil {
		return err
	}
	ctx, end := context.WithCancelCause(parent)
	var helpers sync.WaitGroup
	defer helpers.Wait()
	defer end(nil)
	f := newFeedback(s)
	d := newDecoder(s, f)
	helpers.Go(func() { end(s.watch(ctx)) })
	helpers.Go(func() { end(s.heartbeat(ctx, f)) })
	helpers.Go(func() { end(f.watchSender(ctx)) })
	helpers.Go(func() { end(s.serveSyncs(ctx, f)) })

	streaming, endStream := context.WithCancel(ctx)
	fed := make(chan struct{})
	go func() {
		defer close(fed)
		if err := f.run(streaming); err != nil {
			end(err)
		}
	}()
	err = d.run(streaming)
	endStream()
	<-fed
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	if errors.Is(err, errReconnect) {
		s.releaseSlot(ctx)
	}
	if !errors.Is(err, errStalled) {
		return err
	}
	// A client that reads nothing keeps the server from shutting down. The checks continue meanwhile.
	s.stream.close()
	s.env.Logger.Debug("the stream is closed until the pipeline takes changes again")
	if err := s.in.Wait(ctx); err != nil {
		return err
	}
	return errStartAgain
}

// startReplication starts the stream at our position.
func (s *session) startReplication(ctx context.Context) error {
	const op = "start replication"
	s.stream.Frontend().SendQuery(&pgproto3.Query{String: fmt.Sprintf(
		"START_REPLICATION SLOT %s LOGICAL %s (proto_version '1', publication_names %s, messages 'true')",
		sqldb.QuoteColumn(s.state.Slot), s.position(), sqldb.Literal(sqldb.QuoteColumn(s.publicationName())))})
	if err := s.stream.Frontend().Flush(); err != nil {
		return failure(op, err)
	}
	answering, cancel := context.WithTimeout(ctx, maxSilence)
	defer cancel()
	for started := false; !started; {
		msg, err := s.stream.ReceiveMessage(answering)
		if refused, is := msg.(*pgproto3.ErrorResponse); is {
			err = pgconn.ErrorResponseToPgError(refused)
		}
		if err != nil {
			return failure(op, err)
		}
		_, started = msg.(*pgproto3.CopyBothResponse)
	}
	// The server silently starts at the slot's position if that is later. Only now can no other client move it.
	found, err := readSlot(ctx, s.control, s.state.Slot)
	if err != nil {
		return err
	}
	if cause := s.state.slotGap(found, s.position()); cause != "" {
		return batch.NewError(batch.Transient, batch.CodeUnavailable, op, errors.New(cause), "") // the next session handles it
	}
	s.measure(found, time.Now())
	return nil
}
