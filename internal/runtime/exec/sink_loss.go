package exec

import "time"

// lossPoll is how often an executor looks whether a sink has noticed lost output.
const lossPoll = time.Second

// watchForLoss returns an error if a sink's destination has lost output. Otherwise it makes sure that Plan is called to
// report a later loss, even if no input arrives.
func (x *Executor) watchForLoss() error {
	targets := x.committer.targets
	if err := targets.Loss(); err != nil || !targets.WatchesLoss() {
		return err
	}
	x.sources.background.Go(func() {
		// clock: it only decides when a failure is reported
		ticker := time.NewTicker(lossPoll) //nolint:forbidigo // no result depends on it
		defer ticker.Stop()
		for targets.Loss() == nil {
			select {
			case <-ticker.C:
			case <-x.sources.open.Done():
				return
			}
		}
		x.sources.signal()
	})
	return nil
}
