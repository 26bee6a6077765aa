package cluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/cluster/fabric"
	"github.com/tridentd/tridentd/internal/cluster/protocol"
	"github.com/tridentd/tridentd/internal/cluster/remote"
	"github.com/tridentd/tridentd/pebblestate"
)

// The first byte of a message in an inbox.
const (
	kindEnvelope   = iota + 1 // the sender's version, an envelope of package protocol
	kindQuestion              // id, inbox for the answer, subject, request
	kindAnswer                // id, failed, answer or error; the id of a broadcast is 0
	kindWithdrawal            // id of a question that needs no answer any more; earlier builds ignore it
)

// subject is what a question is about. Questions change no data, so they may be repeated and answered by any process
// that has the data, even one that has been fenced.
type subject uint8

const (
	askRows     subject = iota + 1 // a slot answers with share.Share.Serve
	askSeed                        // the master answers with share.Seeder.Serve
	askTable                       // the master answers with exec.Executor.ServeTable
	askStatus                      // the master answers with its masterView
	askPause                       // the master calls pauseRequests.apply, and answers with its masterView
	askReport                      // the master answers with Config.Report
	askBase                        // the master answers with Worker.serveBase
	askProgress                    // a slot answers with tenure.serveProgress
	askChange                      // the master answers with Master.serveChange
)

const (
	// askAgain is the time after which an unanswered question is repeated.
	askAgain = 2 * time.Second
	// askLimit is the timeout of ask. A recipient also cancels a question that is not repeated within it.
	askLimit = 20 * time.Second
)

// errNotYet makes a recipient leave a question unanswered, for a later repetition or another process.
var errNotYet = errors.New("this process cannot answer yet")

// recipient is the master, or the owner of a slot, during one epoch. receive and lost wait for no other process.
type recipient interface {
	receive(protocol.Envelope)
	answer(ctx context.Context, about subject, request []byte) ([]byte, error)
	// lost says that a message from or to the recipient may have been lost.
	lost(cause error)
	// store returns the local store, or nil while it is not open.
	store() *pebblestate.DB
}

// post carries a worker's messages. Those for a recipient in the same process bypass the fabric.
type post struct {
	slots   int
	answers int // the inbox for the answers to this worker, which it may share with others
	log     hclog.Logger
	// version tags the envelopes. Those of other versions are dropped, so that no batch mixes two pipelines.
	version uint64
	hear    func(broadcast []byte)

	mu          sync.Mutex    // guards the fields below; a leaf
	member      fabric.Member // nil before open
	stopAnswers func()
	local       map[int]*address // by slot, or protocol.ToMaster
	waiting     map[uint64]chan answer
	serving     map[uint64]*pendingAnswer // by the id of the question
}

// pendingAnswer is the work on a question of another process.
type pendingAnswer struct {
	cancel context.CancelFunc
	expiry *time.Timer // calls cancel, unless the question is repeated
}

type address struct {
	recipient
	epoch batch.Epoch
}

type answer struct {
	body []byte
	err  error
}

// newPost returns a post that is not open yet. It picks a random inbox for its answers. The first such inbox is
// reserved for broadcasts, unless it is the only one.
func newPost(o fabric.Options, hear func(broadcast []byte)) *post {
	return &post{
		slots: o.Slots, answers: o.Inboxes() - 1 - rand.IntN(max(o.Slots-1, 1)), log: o.Logger,
		version: xxhash.Sum64String(o.Version), hear: hear,
		local: map[int]*address{}, waiting: map[uint64]chan answer{}, serving: map[uint64]*pendingAnswer{},
	}
}

func (p *post) open(ctx context.Context, member fabric.Member) error {
	stop, err := member.Listen(ctx, p.answers, p.takeAnswer)
	if err != nil {
		return err
	}
	stopBroadcasts := func() {}
	if p.answers != p.slots+1 {
		if stopBroadcasts, err = member.Listen(ctx, p.slots+1, p.takeAnswer); err != nil {
			stop()
			return err
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.member, p.stopAnswers = member, func() { stop(); stopBroadcasts() }
	return nil
}

// broadcast sends a message to all workers, including this one.
func (p *post) broadcast(body []byte) {
	member, _ := p.lookup(protocol.ToMaster)
	member.Send(p.slots+1, append(enc.AppendBool(enc.AppendUint64([]byte{kindAnswer}, 0), false), body...))
}

func (p *post) close(ctx context.Context) {
	p.stopAnswers()
	p.member.Leave(ctx)
}

func (p *post) inbox(to int) int {
	if to == protocol.ToMaster {
		return p.slots
	}
	return to
}

// lookup returns the member, and the recipient in this process if there is one.
func (p *post) lookup(to int) (fabric.Member, *address) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.member, p.local[to]
}

// listen makes r the recipient of an address in this process. Calls of r may still be in progress after stop.
func (p *post) listen(ctx context.Context, to int, epoch batch.Epoch, r recipient) (stop func(), err error) {
	member, _ := p.lookup(to)
	serving, cancel := context.WithCancel(context.WithoutCancel(ctx))
	// Register r first, because it would not be notified of a message that is lost before then.
	a := &address{r, epoch}
	p.mu.Lock()
	p.local[to] = a
	p.mu.Unlock()
	unregister := func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.local, to)
		cancel()
	}
	stopListening, err := member.Listen(ctx, p.inbox(to), func(message []byte) {
		in := enc.NewReader(message)
		switch in.Byte() {
		case kindQuestion:
			p.serve(serving, member, r, in)
		case kindWithdrawal:
			p.stopServing(in.Uint64())
		default:
			p.takeEnvelope(to, r, in)
		}
	})
	if err != nil {
		unregister()
		return nil, err
	}
	return func() {
		stopListening()
		unregister()
	}, nil
}

// takeEnvelope passes on an envelope whose kind has been read.
func (p *post) takeEnvelope(to int, r recipient, in *enc.Reader) {
	if in.Uint64() != p.version {
		return
	}
	e, err := protocol.Decode(in.Rest(), to, p.slots)
	if err != nil {
		p.log.Warn("a record in the exchange topic is not a message of this cluster, and is ignored", "error", err)
		return
	}
	r.receive(e)
}

// send transmits an envelope, and waits for no other process. The caller must not hold a lock that a recipient takes.
func (p *post) send(e protocol.Envelope) {
	member, local := p.lookup(e.To)
	if local != nil && local.epoch == e.Epoch {
		local.receive(e)
		return
	}
	member.Send(p.inbox(e.To), protocol.Encode(enc.AppendUint64([]byte{kindEnvelope}, p.version), e))
}

// broken tells all recipients in this process that a message may have been lost.
func (p *post) broken(cause error) {
	for to := protocol.ToMaster; to < p.slots; to++ {
		if _, local := p.lookup(to); local != nil {
			local.lost(cause)
		}
	}
}

// ErrNoAnswer is in the error for a question that has not been answered in time.
var ErrNoAnswer = errors.New("has not answered")

func noAnswer(from int) error {
	whom := "the master"
	if from != protocol.ToMaster {
		whom = fmt.Sprintf("slot %d", from)
	}
	return batch.NewError(batch.Transient, batch.CodeUnavailable, "ask",
		fmt.Errorf("%s %w within %s", whom, ErrNoAnswer, askLimit),
		"retry when the status command shows a master and all slots as ready")
}

// ask returns the answer of a slot or the master. It fails after askLimit.
func (p *post) ask(ctx context.Context, to int, about subject, request []byte) ([]byte, error) {
	limited, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	body, err := p.askWithoutLimit(limited, to, about, request)
	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		return nil, noAnswer(to)
	}
	return body, err
}

// askWithoutLimit is like ask, but waits until ctx ends. The caller must end ctx if the recipient is absent.
func (p *post) askWithoutLimit(ctx context.Context, to int, about subject, request []byte) ([]byte, error) {
	id, answered := rand.Uint64()|1, make(chan answer, 1)
	p.mu.Lock()
	p.waiting[id] = answered
	p.mu.Unlock()
	unanswered := 0 // questions sent minus answers received; if any remain, the question is withdrawn
	defer func() {
		p.mu.Lock()
		delete(p.waiting, id)
		member := p.member
		p.mu.Unlock()
		if unanswered > 0 {
			member.Send(p.inbox(to), enc.AppendUint64([]byte{kindWithdrawal}, id))
		}
	}()
	for ctx.Err() == nil {
		member, local := p.lookup(to)
		if local != nil {
			body, err := local.answer(ctx, about, request)
			if ctx.Err() != nil {
				break
			}
			if !errors.Is(err, errNotYet) {
				return body, err
			}
		}
		if member != nil {
			question := enc.AppendUvarint(enc.AppendUint64([]byte{kindQuestion}, id), uint64(p.answers))
			member.Send(p.inbox(to), append(append(question, byte(about)), request...))
			unanswered++
		}
		select {
		case a := <-answered:
			unanswered--
			return a.body, a.err
		case <-time.After(askAgain):
		case <-ctx.Done():
		}
	}
	return nil, context.Cause(ctx)
}

// serve answers a question whose kind has been read. It does so in the background, for as long as the question is
// repeated and has not been withdrawn.
func (p *post) serve(ctx context.Context, member fabric.Member, r recipient, in *enc.Reader) {
	id := in.Uint64()
	inbox := in.Uvarint()
	about := subject(in.Byte())
	if in.Err() != nil || inbox <= uint64(p.slots) || inbox > uint64(2*p.slots) {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	// An answer that is slow would otherwise be computed again for each repetition, and so become slower still.
	if s := p.serving[id]; s != nil {
		s.expiry.Reset(askLimit)
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	s := &pendingAnswer{cancel: cancel, expiry: time.AfterFunc(askLimit, cancel)}
	p.serving[id] = s
	go func() {
		defer p.finishAnswer(id, s)
		body, err := r.answer(ctx, about, in.Rest())
		if errors.Is(err, errNotYet) || ctx.Err() != nil {
			return
		}
		message := enc.AppendBool(enc.AppendUint64([]byte{kindAnswer}, id), err != nil)
		if err != nil {
			message = remote.AppendError(message, err)
		}
		member.Send(int(inbox), append(message, body...))
	}()
}

// stopServing cancels the work on a question, if there is any.
func (p *post) stopServing(id uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if s := p.serving[id]; s != nil {
		s.cancel()
	}
}

func (p *post) finishAnswer(id uint64, s *pendingAnswer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.serving, id)
	s.expiry.Stop()
	s.cancel()
}

func (p *post) takeAnswer(message []byte) {
	in := enc.NewReader(message)
	kind := in.Byte()
	id := in.Uint64()
	failed := in.Bool()
	if in.Err() != nil || kind != kindAnswer {
		return
	}
	p.mu.Lock()
	answered := p.waiting[id]
	delete(p.waiting, id)
	p.mu.Unlock()
	switch {
	case id == 0:
		p.hear(in.Rest())
	case answered == nil: // it is for another worker, or a repetition
	case failed:
		answered <- answer{err: remote.DecodeError(in.Rest())}
	default:
		answered <- answer{body: in.Rest()}
	}
}

func (w *Worker) askMaster(about subject) func(context.Context, []byte) ([]byte, error) {
	return func(ctx context.Context, request []byte) ([]byte, error) {
		return w.post.ask(ctx, protocol.ToMaster, about, request)
	}
}
