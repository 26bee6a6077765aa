package fill

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/tridentd/tridentd/internal/base/delay"
)

const (
	// shortRound is the duration of a round after which another would gain little.
	shortRound = 25 * time.Millisecond
	// tolerableRound is the longest final round that batches may have to wait for. If rounds stay longer, the batches
	// are slowed down.
	tolerableRound = 250 * time.Millisecond
	// maxSlowdown limits how often the time of the batches is halved. The rounds may be long for another reason.
	maxSlowdown = 3
	// turn is how long batches may begin between two pauses while they are slowed down.
	turn = 50 * time.Millisecond
	// maxPause limits one such pause, and the wait for the batches in flight before it.
	maxPause = 5 * time.Second
)

// CatchUp runs rounds for as long as they get shorter. If they stay long, it slows the batches down, by calling block with
// true and false in turn. The batches are not blocked when it returns.
func CatchUp(env *Env, round func() error, block func(bool)) error {
	previous, slowdown := time.Duration(math.MaxInt64), 0
	for {
		began := time.Now() // clock: no result depends on the number of rounds
		stop := slowDown(slowdown, block, env.Yielder.batchAge)
		err := round()
		stop()
		took := time.Since(began) // clock: likewise
		switch {
		case err != nil || took <= shortRound:
			return err
		case took < previous-previous/4:
		case took <= tolerableRound || slowdown == maxSlowdown:
			return nil
		default:
			slowdown++
			env.Yielder.insist()
		}
		previous = took
		if slowdown > 0 {
			env.Progress("catching up with the batches, which are slowed down because rows change faster than they are filled")
		} else {
			env.Progress("catching up with the batches")
		}
	}
}

// slowDown lets the batches run for 1/2^level of the time, until stop is called. A pause begins only when the batches in
// flight have ended, and grows with their duration. Otherwise long batches would run through it.
func slowDown(level int, block func(bool), batchAge func() time.Duration) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var blocking sync.WaitGroup
	blocking.Go(func() {
		for level > 0 && delay.Sleep(ctx, turn) == nil {
			block(true)
			ran := turn
			for ran < maxPause && batchAge() > 0 && delay.Sleep(ctx, turn) == nil {
				ran += turn
			}
			_ = delay.Sleep(ctx, min(ran<<level-ran, maxPause)) // the loop checks ctx
			block(false)
		}
	})
	return func() {
		cancel()
		blocking.Wait()
	}
}
