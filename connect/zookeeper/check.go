package zookeeper

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/client/zkconn"
	"github.com/tridentd/tridentd/txstate/zkstore"
)

var _ doctor.Checker = (*Keeper)(nil)

// checkSubject is the subject of findings that concern no particular server or znode.
const checkSubject = "zookeeper"

// Time limits of a check's steps, short enough for interactive use. They grow with a later deadline.
const (
	checkConnect = 3 * time.Second
	checkCall    = 4 * time.Second
)

// Check implements doctor.Checker. It probes each server, then the permissions and limits that writes depend on.
func (k *Keeper) Check(ctx context.Context, env doctor.Env) []doctor.Finding {
	s, err := k.settings(env.Pipeline)
	if err != nil {
		return []doctor.Finding{doctor.Of(checkSubject, err)}
	}
	cfg, err := k.connConfig(s, emitter.Env{Logger: hclog.NewNullLogger(), Dir: env.Dir})
	if err != nil {
		return []doctor.Finding{doctor.Of(checkSubject, err)}
	}
	return checkEnsemble(ctx, cfg, s.store, env.Positions)
}

// checkEnsemble is the part of Check that talks to the servers.
func checkEnsemble(ctx context.Context, cfg zkconn.Config, store zkstore.Config, positions []batch.Position) []doctor.Finding {
	var left time.Duration
	if deadline, ok := ctx.Deadline(); ok {
		left = time.Until(deadline)
	}
	cfg.ConnectTimeout = min(cfg.ConnectTimeout, max(checkConnect, left/5))
	cfg.CallTimeout = min(cfg.CallTimeout, max(checkCall, left/4))
	cfg.Chroot = "" // connect without it, so that zkstore.Check can report a missing chroot
	report, err := zkconn.Diagnose(ctx, cfg)
	if err != nil {
		return []doctor.Finding{doctor.Of(checkSubject, err)}
	}
	findings := report.Findings()
	for i := range findings {
		if findings[i].Code == batch.CodeZKNoAuth {
			findings[i].Remedy += "; servers that require Kerberos (SASL) are not supported by the Go ZooKeeper client"
		}
	}
	var serving []string
	for _, server := range report.Servers {
		if server.Err == nil {
			serving = append(serving, server.Address)
		}
	}
	if len(serving) == 0 {
		return findings
	}
	cfg.Servers = serving
	conn, err := zkconn.New(cfg)
	if err != nil {
		return append(findings, doctor.Of(checkSubject, err))
	}
	defer func() {
		closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		conn.Close(closing) //nolint:errcheck // the session expires if it can't be ended
	}()
	nodes := zkstore.Check(ctx, conn, store)
	if slices.ContainsFunc(nodes, func(f doctor.Finding) bool { return f.Code == batch.CodeZKMixedEnsembles }) {
		// The servers belong to different ensembles, so the findings about the ensemble's size are meaningless.
		findings = slices.DeleteFunc(findings, func(f doctor.Finding) bool { return f.Subject == "zookeeper ensemble" })
	}
	return slices.Concat(findings, nodes, checkSize(ctx, conn, store, positions))
}

// checkSize reports a jute.maxbuffer that is too low for the pipeline's positions, or would be with more partitions.
func checkSize(ctx context.Context, conn *zkconn.Conn, cfg zkstore.Config, positions []batch.Position) []doctor.Finding {
	size, bound := zkstore.WriteSize(cfg, positions)
	server, limit := conn.SizeLimit(ctx, bound)
	if server == "" {
		return nil
	}
	f := doctor.Finding{
		Level: doctor.Warn, Subject: "zookeeper " + server, Code: batch.CodeZKTooLarge,
		Text: fmt.Sprintf("accepts requests of at most %d bytes; a write takes at least %d now, and grows with the "+
			"number of partitions up to %d", limit, size, bound),
		Remedy: zkconn.Remedy(batch.CodeZKTooLarge),
	}
	if size > limit {
		f.Level = doctor.Error
	}
	return []doctor.Finding{f}
}
