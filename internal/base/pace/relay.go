package pace

import "context"

// Relay passes this pacer's readers on to that of another process, until ctx ends. It calls noteRead at the first read,
// and then often enough to keep the other rhythm suspended. Without readers it does nothing.
func (p *Pacer) Relay(ctx context.Context, noteRead func(context.Context)) {
	for ctx.Err() == nil {
		if next := p.awaitRead(); next != nil {
			select {
			case <-next:
			case <-ctx.Done():
				return
			}
		}
		turn, cancel := context.WithTimeout(ctx, attention/2)
		noteRead(turn)
		<-turn.Done()
		cancel()
	}
}

// awaitRead returns a channel that the next read closes, or nil if there are readers already.
func (p *Pacer) awaitRead() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.isRead(clock()) {
		return nil
	}
	if p.nextRead == nil {
		p.nextRead = make(chan struct{})
	}
	return p.nextRead
}
