package command

import (
	"errors"
	"fmt"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/base/phrase"
)

// approveOverwrite lets --fresh and --refill destroy rows only with --yes. It does not prompt, because a standby or a
// retried start can get here long after the command was typed.
func (r *Runner) approveOverwrite(all []engine.Overwrite) error {
	if r.yes {
		return nil
	}
	lost := make([]string, len(all))
	for i, o := range all {
		lost[i] = describeOverwrite(o)
	}
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "start",
		errors.New("this would destroy rows that may exist nowhere else: "+strings.Join(lost, "; ")),
		"no row was changed; back the rows up if you need them, then repeat the command with --yes")
}

func describeOverwrite(o engine.Overwrite) string {
	rows := "rows"
	switch {
	case o.Rows == 1:
		rows = "1 row"
	case o.Rows >= 0:
		rows = phrase.Int(o.Rows) + " rows"
	}
	origin := "of unknown origin"
	if o.TableTxid > 0 {
		origin = fmt.Sprintf("as of txid %d", o.TableTxid)
	}
	fate := "would be deleted, because the store is empty"
	if o.StoreTxid > 0 {
		fate = fmt.Sprintf("would be replaced with the store's as of txid %d", o.StoreTxid)
	}
	return fmt.Sprintf("the %s of state %s (%s), %s, %s", rows, o.State, o.Table, origin, fate)
}
