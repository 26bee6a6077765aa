package command

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/mattn/go-isatty"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/safetext"
)

// console is where a command writes: results to out, and everything else to err.
type console struct{ out, err io.Writer }

// isTerminal reports whether w writes to a terminal.
func isTerminal(w io.Writer) bool {
	f, ok := safetext.Unwrap(w).(*os.File)
	return ok && isatty.IsTerminal(f.Fd())
}

// errUnconfirmed is the error of a command that needs consent and has no terminal to prompt on.
var errUnconfirmed = cmdline.UsageErrorf("nothing was changed: pass --yes to confirm")

// confirm returns nil if yes is set or the user agrees at a prompt.
func (c console) confirm(yes bool, question string) error {
	if yes {
		return nil
	}
	if !isatty.IsTerminal(os.Stdin.Fd()) {
		return errUnconfirmed
	}
	return ask(os.Stdin, c.err, question)
}

// ask prompts for consent. Any answer other than y or yes declines.
func ask(in io.Reader, out io.Writer, question string) error {
	fmt.Fprintf(out, "%s [y/N] ", question)
	line, err := bufio.NewReader(in).ReadString('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	switch strings.ToLower(strings.TrimSpace(line)) {
	case "y", "yes":
		return nil
	}
	return errors.New("nothing was changed")
}
