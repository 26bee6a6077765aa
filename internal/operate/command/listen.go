package command

import (
	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/internal/server"
	webconsole "github.com/tridentd/tridentd/internal/server/console"
)

// listenFlags configure the listeners of a run.
type listenFlags struct {
	api, metrics, postgres string
	access                 server.Access
}

func (f *listenFlags) add(cmd *cobra.Command) {
	flags, a := cmd.Flags(), &f.access
	flags.StringVar(&f.api, "listen", "", "address of the API and the console, or off; other than loopback it needs "+
		"a token and TLS (default "+server.DefaultListen+", or the next free port)")
	flags.StringVar(&f.metrics, "metrics-listen", "",
		"address that serves only /healthz, /readyz and /metrics, without a token")
	flags.StringVar(&f.postgres, "pg-listen", "", "address for PostgreSQL's clients, or off; other than loopback it needs "+
		"a token and TLS (default "+server.DefaultPostgresListen+", or the next free port; off with --listen)")
	flags.StringVar(&a.TokenFile, "token-file", "", "file with the tokens of operators, one per line")
	flags.StringVar(&a.PostTokenFile, "post-token-file", "", "file with the tokens that can only post records, one per line")
	flags.StringVar(&a.ReadTokenFile, "read-token-file", "", "file with the tokens of readers, one per line")
	flags.BoolVar(&a.AllowLocalUsers, "allow-local-users", false,
		"without a token, let all users of this machine read, and not only you and root")
	flags.StringVar(&a.CertFile, "tls-cert", "", "PEM file with the server's certificate chain")
	flags.StringVar(&a.KeyFile, "tls-key", "", "PEM file with the certificate's key")
	flags.StringVar(&a.ClientCAFile, "tls-client-ca", "", "also require a client certificate from a CA in this PEM file")
	flags.BoolVar(&a.TLSAtProxy, "tls-at-proxy", false, "serve plain HTTP on a network, because a proxy terminates TLS")
	flags.StringSliceVar(&a.AllowHosts, "allow-host", nil,
		"host names that clients may use besides IP addresses and the certificate's (default with --tls-at-proxy: any)")
	flags.BoolVar(&a.Pprof, "pprof", false, "serve Go profiles to operators at /debug/pprof/NAME")
}

func (f *listenFlags) config() server.Config {
	return server.Config{
		Listen: f.api, MetricsListen: f.metrics, PostgresListen: f.postgres, Access: &f.access, Console: webconsole.Files(),
	}
}

// serve starts the server of a run. dir is the data directory, and socketDir is the same or empty.
func (r *Runner) serve(
	b server.Backend, metrics prometheus.Gatherer, dir, socketDir string, log hclog.Logger,
) (*server.Server, error) {
	cfg := r.listen.config()
	cfg.Backend = b
	cfg.Metrics = metrics
	cfg.SocketDir = socketDir
	cfg.DataDir = dir
	cfg.Logger = log
	srv, err := server.Start(cfg)
	if err != nil {
		return nil, err
	}
	if url := srv.URL(); url != "" {
		log.Info("listening", "url", url)
	}
	if addr := srv.PostgresAddr(); addr != "" {
		log.Info("serving PostgreSQL's clients", "address", addr)
	}
	if addr := srv.MetricsAddr(); addr != "" {
		log.Info("serving probes and metrics", "address", addr)
	}
	if file := srv.OwnTokenFile(); file != "" {
		log.Info("clients need a token, which is also psql's password; the command console prints an address with it", "file", file)
	}
	if r.Listening != nil {
		r.Listening(srv.URL(), srv.PostgresAddr(), srv.OwnTokenFile())
	}
	return srv, nil
}
