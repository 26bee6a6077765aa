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
	kindEnvelope = iota + 1 // the sender's version, an envelope of package protocol
	kindQuestion            // id, inbox for the answer, subject, request
	kindAnswer              // id, failed, answer or error; the id of a broadcast is 0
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
	askAgain = 2 * time.Second  // the time after which an unanswered question is repeated
	askLimit = 20 * time.Second // the time after which an unanswered question fails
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
	serving sync.Map // has the ids of the questions that this process is answering

	mu          sync.Mutex    // guards the fields below; a leaf
	member      fabric.Member // nil before open
	stopAnswers func()
	local       map[int]*address // by slot, or protocol.ToMaster
	waiting     map[uint64]chan answer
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
		local: map[int]*address{}, waiting: map[uint64]chan answer{},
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
		if in.Byte() == kindQuestion {
			go p.serve(serving, member, r, in)
		} else if in.Uint64() != p.version {
			return
		} else if e, err := protocol.Decode(in.Rest(), to, p.slots); err == nil {
			r.receive(e)
		} else {
			p.log.Warn("a record in the exchange topic is not a message of this cluster, and is ignored", "error", err)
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

// ask returns the answer of a slot or the master.
func (p *post) ask(ctx context.Context, to int, about subject, request []byte) ([]byte, error) {
	id, answered := rand.Uint64()|1, make(chan answer, 1)
	p.mu.Lock()
	p.waiting[id] = answered
	p.mu.Unlock()
	defer func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.waiting, id)
	}()
	limited, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	for limited.Err() == nil {
		member, local := p.lookup(to)
		if local != nil {
			if body, err := local.answer(limited, about, request); !errors.Is(err, errNotYet) && limited.Err() == nil {
				return body, err
			}
		}
		if member != nil {
			question := enc.AppendUvarint(enc.AppendUint64([]byte{kindQuestion}, id), uint64(p.answers))
			member.Send(p.inbox(to), append(append(question, byte(about)), request...))
		}
		select {
		case a := <-answered:
			return a.body, a.err
		case <-time.After(askAgain):
		case <-limited.Done():
		}
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	whom := "the master"
	if to != protocol.ToMaster {
		whom = fmt.Sprintf("slot %d", to)
	}
	return nil, batch.NewError(batch.Transient, batch.CodeUnavailable, "ask",
		fmt.Errorf("%s %w within %s", whom, ErrNoAnswer, askLimit),
		"retry when the status command shows a master and all slots as ready")
}

// serve answers a question whose kind has been read.
func (p *post) serve(ctx context.Context, member fabric.Member, r recipient, in *enc.Reader) {
	id := in.Uint64()
	inbox := in.Uvarint()
	about := subject(in.Byte())
	if in.Err() != nil || inbox <= uint64(p.slots) || inbox > uint64(2*p.slots) {
		return
	}
	// An answer that is slow would otherwise be computed again for each repetition, and so become slower still.
	if _, repeated := p.serving.LoadOrStore(id, true); repeated {
		return
	}
	defer p.serving.Delete(id)
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	body, err := r.answer(ctx, about, in.Rest())
	if errors.Is(err, errNotYet) || ctx.Err() != nil {
		return
	}
	message := enc.AppendBool(enc.AppendUint64([]byte{kindAnswer}, id), err != nil)
	if err != nil {
		message = remote.AppendError(message, err)
	}
	member.Send(int(inbox), append(message, body...))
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
