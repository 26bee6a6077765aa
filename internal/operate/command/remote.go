package command

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/internal/server"
)

// remoteFlags select a daemon by its URL.
type remoteFlags struct{ url, tokenFile, ca, cert, key string }

// remote adds --server to cmd. With it, cmd takes no pipeline and runs with a.client set. localFlags are the flags that
// need the pipeline or its data directory.
func (a *app) remote(cmd *cobra.Command, localFlags ...string) *cobra.Command {
	var f remoteFlags
	withVariables(cmd, func() {
		flags := cmd.Flags()
		flags.StringVar(&f.url, "server", "", "URL of a running daemon, in place of "+a.help.choose("FILE", "PIPELINE")+" (default: TRIDENTD_SERVER)")
		flags.StringVar(&f.tokenFile, "token-file", "", "with --server: file whose first token is sent")
		flags.StringVar(&f.ca, "server-ca", "", "with --server: PEM file with the CAs to trust instead of the system's")
		flags.StringVar(&f.cert, "client-cert", "", "with --server: PEM file with a client certificate")
		flags.StringVar(&f.key, "client-key", "", "with --server: PEM file with that certificate's key")
	})
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		local := ""
		for _, name := range append(localFlags, "data") {
			if cmd.Flags().Changed(name) {
				local = "--" + name
			}
		}
		if len(args) > 0 && (namesFile(args[0]) || !cmd.Flags().Changed("server") && a.namesLocal(args[0])) {
			local = args[0]
		}
		switch {
		case local != "" && cmd.Flags().Changed("server"):
			return cmdline.UsageErrorf("%s cannot be used with --server", local)
		case local != "" || f.url == "": // the command line overrides TRIDENTD_SERVER
			return run(cmd, args)
		}
		if a.client, err = f.connect(); err != nil {
			return cmdline.UsageError(err)
		}
		defer a.client.Close()
		if f.tokenFile == "" {
			server.FindToken(cmd.Context(), a.client)
		}
		return cmdline.UsageIfConfiguration(explainTLS(run(cmd, args)))
	}
	return cmd
}

// namesLocal reports whether a bare word, which could also be a state's name, names a data directory or one of the
// program's pipelines.
func (c *catalog) namesLocal(arg string) bool {
	_, err := datadir.FindDir(arg)
	return err == nil || slices.ContainsFunc(c.pipelines, func(p *engine.Pipeline) bool { return p.Name() == arg })
}

func (f *remoteFlags) connect() (*server.Client, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if f.ca != "" {
		pem, err := os.ReadFile(f.ca)
		if err != nil {
			return nil, fmt.Errorf("--server-ca: %w", err)
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("--server-ca: %s holds no certificate", f.ca)
		}
	}
	if f.cert != "" || f.key != "" {
		pair, err := tls.LoadX509KeyPair(f.cert, f.key)
		if err != nil {
			return nil, fmt.Errorf("--client-cert and --client-key: %w", err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	if f.tokenFile == "" {
		return server.Connect(f.url, "", config)
	}
	tokens, err := server.ReadTokens(f.tokenFile)
	if err != nil {
		return nil, err
	}
	return server.Connect(f.url, tokens[0], config)
}

// explainTLS adds the remedy to the error for a certificate from an unknown CA.
func explainTLS(err error) error {
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return fmt.Errorf("%w (pass the CA's certificate with --server-ca)", err)
	}
	return err
}

// noArguments is the error for the arguments that a command has left over.
func noArguments(rest []string) error {
	if len(rest) > 0 {
		return cmdline.UsageErrorf("unexpected argument %q", rest[0])
	}
	return nil
}

// stoppedError is the error of a command that needs a running pipeline.
type stoppedError struct {
	error
	dir string
}

func (e *stoppedError) Unwrap() error { return e.error }

func errStopped(dir string, advice phrase.Phrase) error {
	return &stoppedError{phrase.Errorf("%s: no daemon is running there; %s", dir, advice), dir}
}

// errNoSocket is the error for a data directory whose writer has no control socket, as under engine.Start.
func errNoSocket(dir string) error {
	return fmt.Errorf("%s: a process is using this directory, but has no control socket there; "+
		"if it runs the pipeline with engine.Start, let it serve admin.NewHandler, "+
		"and pass that URL with --server in place of the pipeline and --data; "+
		"if it is starting, stopping or migrating, retry later", dir)
}

// errNoDaemon explains why nothing answers on the control socket of a data directory.
func (c *catalog) errNoDaemon(dir string) error {
	if datadir.HasWriter(dir) {
		return errNoSocket(dir)
	}
	start := cmdline.Run.By()
	if !c.help.readsFiles {
		start = phrase.Of("with the command run, or pass --server if it runs elsewhere")
	}
	return errStopped(dir, phrase.Of("start it %s; %s ledger and query also read a stopped pipeline", start, c.help.program))
}

// withDaemon calls f with a client of the daemon that --server, or else the arguments, select.
func (c *catalog) withDaemon(args []string, data string, f func(*server.Client) error) error {
	if c.client != nil {
		if err := noArguments(args); err != nil {
			return err
		}
		return f(c.client)
	}
	dir, rest, err := c.dataDir(args, data)
	noteOnlyFile(err)
	if err == nil {
		err = noArguments(rest)
	}
	if err != nil {
		return err
	}
	client, err := server.Dial(dir)
	if errors.Is(err, server.ErrNotRunning) {
		return c.errNoDaemon(dir)
	}
	if err != nil {
		return err
	}
	defer client.Close()
	return f(client)
}
