package daemon

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"regexp"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/operate/command"
	"github.com/tridentd/tridentd/internal/operate/datadir"
)

//go:embed demo.sql
var demoSQLFile []byte

// demoSQLRate is the default of --rate with --sql. It is low enough to follow the views by eye.
const demoSQLRate = 100

const demoSQLGreeting = `A shop's tables customers, products and orders receive %s inserts, updates and deletes a second.
tridentd keeps the views in %s up to date.

`

const demoSQLEditing = `Edit %s and save it, and the views follow. Its last lines have a view to try.
Ctrl-C stops the demo. The next start resumes, and keeps your edits.

`

// demoSQL runs views in SQL over the tables of a simulated shop, and reloads their file whenever it is saved.
func demoSQL(ctx context.Context, o *demoOptions, s *command.Stopper, stderr io.Writer) error {
	r := &o.runner
	kafka, err := startDemoKafka(ctx, o.dir, 1, 1, customersTopic, productsTopic, ordersTopic)
	if err != nil {
		return err
	}
	defer kafka.close()

	file := filepath.Join(o.dir, "shop.sql")
	if err := writeDemoSQL(file, kafka.brokers); err != nil {
		return err
	}
	loadFile := func(file string) (*engine.Pipeline, error) { return loadDemo(file, kafka.brokers) }
	defer r.Watch(file, loadFile)()
	p, err := loadFile(file)
	if err != nil {
		return err
	}
	t, err := datadir.NewTarget(p, filepath.Join(o.dir, "tridentd-data"))
	if err != nil {
		return err
	}

	messages := r.Messages(stderr)
	r.Listening = func(url, postgres, tokenFile string) {
		fmt.Fprint(messages, demoSQLNextSteps(file, o.rate, url, postgres, tokenFile))
	}
	stopProducing := startProducing(ctx, s, func(ctx context.Context) error {
		return produceChanges(ctx, kafka.producer, o.rate)
	})
	err = r.Run(ctx, t, s, stderr)
	if err := errors.Join(err, stopProducing()); err != nil {
		return err
	}
	fmt.Fprintf(messages, "\nIts results stay:\n\n    tridentd query %s revenue_by_country\n", cmdline.Quote(file))
	return nil
}

// demoSQLNextSteps says what to try. url and postgres are the addresses that the demo serves, or empty.
func demoSQLNextSteps(file string, rate int, url, postgres, tokenFile string) string {
	text := fmt.Sprintf(demoSQLGreeting, phrase.Int(int64(rate)), file)
	text += demoConsole(file, url, tokenFile)
	if tokenFile != "" && postgres != "" {
		text += fmt.Sprintf("The password for psql is in %s\n\n", tokenFile)
	}
	text += "Read the views in another terminal:\n\n"
	if host, port, err := net.SplitHostPort(postgres); err == nil {
		text += fmt.Sprintf("    psql -h %s -p %s -c 'SELECT * FROM revenue_by_country ORDER BY revenue DESC'\n", host, port)
	}
	text += fmt.Sprintf("    tridentd query %s last_5_minutes\n\n", cmdline.Quote(file))
	return text + fmt.Sprintf(demoSQLEditing, file)
}

var demoBrokersSetting = regexp.MustCompile(`\$\{` + demoBrokersVar + `:-[^}]*\}`)

// writeDemoSQL writes the pipeline's file, or keeps the one that the user may have edited. In both cases it fills in
// the broker, whose port differs in each run, so that commands in another terminal find it.
func writeDemoSQL(file, brokers string) error {
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		text, err = demoSQLFile, nil
	}
	if err != nil {
		return err
	}
	text = demoBrokersSetting.ReplaceAllLiteral(text, fmt.Appendf(nil, "${%s:-%s}", demoBrokersVar, brokers))
	// The rename keeps the edits if the demo is killed while it writes.
	if err := os.WriteFile(file+".new", text, 0o644); err != nil {
		return err
	}
	return os.Rename(file+".new", file)
}
