package zkconn

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
)

// Report is the result of probing each listed server.
type Report struct {
	// Servers are in the order of the list.
	Servers []Server
	// Members are the ensemble's voting servers as host:quorum port:election port. It is empty for a standalone server,
	// or if no server shows its configuration.
	Members []string
	// Requested is the session timeout of the settings.
	Requested time.Duration
}

// Server is what one server answered.
type Server struct {
	Address  string   // host:port, as in the settings
	Resolved []string // the addresses that the host's name resolves to
	// Err is why the server did not grant an authenticated session, or nil.
	Err *batch.Error
	// Took is how long the session and one read took.
	Took time.Duration
	// Granted is the session timeout that the server grants.
	Granted time.Duration

	// These fields come from the server's answer to the command srvr. They are empty if that command is not allowed.
	Version     string
	Mode        string  // standalone, leader, follower, observer
	Latency     float64 // mean over all requests since it started, in milliseconds
	Outstanding int64   // the number of queued requests
	Connections int64
	Zxid        int64 // the ID of the last transaction that the server has applied
}

// Limits from which a server counts as overloaded.
const (
	manyOutstanding = 100
	longLatency     = 100.0 // milliseconds
)

// Diagnose probes all listed servers concurrently, with a short session and the command srvr. It changes nothing.
func Diagnose(ctx context.Context, cfg Config) (Report, error) {
	if err := cfg.complete(); err != nil {
		return Report{}, err
	}
	r := Report{Servers: make([]Server, len(cfg.Servers)), Requested: cfg.SessionTimeout.Truncate(time.Millisecond)}
	members := make([][]string, len(cfg.Servers))
	var wg sync.WaitGroup
	for i, address := range cfg.Servers {
		wg.Go(func() { r.Servers[i], members[i] = ask(ctx, &cfg, address) })
	}
	wg.Wait()
	for _, m := range members {
		if len(m) > 0 {
			r.Members = m
			break
		}
	}
	return r, nil
}

// Diagnose calls the function Diagnose with the Conn's configuration.
func (c *Conn) Diagnose(ctx context.Context) (Report, error) { return Diagnose(ctx, c.cfg) }

func ask(ctx context.Context, cfg *Config, address string) (s Server, members []string) {
	s.Address = address
	ctx, cancel := context.WithTimeout(ctx, cfg.probeTimeout())
	defer cancel()
	fail := func(f *failure) (Server, []string) {
		s.Err = newError(batch.Transient, f.code, fmt.Errorf("%s %s", address, f.text))
		return s, nil
	}
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		panic("zkconn: a server that was checked is not host:port: " + err.Error())
	}
	if cfg.Dial == nil {
		if s.Resolved, err = net.DefaultResolver.LookupHost(ctx, host); err != nil {
			return fail(explainDial(err, cfg.ConnectTimeout))
		}
	}
	begun := time.Now()
	data, f := s.glance(ctx, cfg)
	s.Took = time.Since(begun)
	if f == nil || f.code == batch.CodeZKNoAuth || f.code == batch.CodeZKOverloaded || f.code == batch.CodeZKNoAnswer {
		// A server that refuses or delays the session may still answer srvr.
		limit := cfg.ConnectTimeout
		if f != nil && f.code == batch.CodeZKNoAnswer { // do not wait for the full timeout a second time
			limit = probeLimit
		}
		if answer, f := word(ctx, cfg, address, "srvr", limit); f == nil {
			s.parse(answer)
		}
	}
	if f != nil && f.code == batch.CodeZKNoAnswer && s.Mode != "" {
		f.text = fmt.Sprintf("says that it is a %s, and has not opened a session within %v: the leader may hang", s.Mode, cfg.ConnectTimeout)
	}
	if f != nil {
		return fail(f)
	}
	return s, parseMembers(data)
}

// glance opens a session and reads the ensemble's configuration, which is nil if the server does not show it.
func (s *Server) glance(ctx context.Context, cfg *Config) (config []byte, f *failure) {
	p, f := openProbe(ctx, cfg, s.Address)
	if f != nil {
		return nil, f
	}
	defer p.close()
	s.Granted = p.session.timeout
	code, reply, err := p.call(opGetData, readRequest("/zookeeper/config"))
	switch {
	case err != nil:
		return nil, p.explainHandshake(err, "a read")
	case code == errNeedsAuth:
		return nil, &failure{code: batch.CodeZKNoAuth, text: needsAuth}
	case code != 0 || len(reply) < 4:
		return nil, nil
	}
	length := int(int32(binary.BigEndian.Uint32(reply)))
	if length < 0 || length > len(reply)-4 {
		return nil, nil
	}
	return reply[4 : 4+length], nil
}

// parseMembers lists the voters in an ensemble's configuration: "server.1=host:2888:3888:participant;2181".
func parseMembers(config []byte) []string {
	var out []string
	for line := range bytes.Lines(config) {
		name, value, ok := strings.Cut(strings.TrimSpace(string(line)), "=")
		if !ok || !strings.HasPrefix(name, "server.") {
			continue
		}
		value, _, _ = strings.Cut(value, ";")
		if strings.HasSuffix(value, ":observer") {
			continue
		}
		out = append(out, strings.TrimSuffix(value, ":participant"))
	}
	slices.Sort(out)
	return out
}

// parse fills in s from the server's answer to the command srvr.
func (s *Server) parse(answer string) {
	for line := range strings.Lines(answer) {
		name, value, ok := strings.Cut(strings.TrimSpace(line), ": ")
		if !ok {
			continue
		}
		switch name {
		case "Zookeeper version":
			s.Version, _, _ = strings.Cut(value, ",")
		case "Mode":
			s.Mode = value
		case "Latency min/avg/max":
			if parts := strings.Split(value, "/"); len(parts) == 3 {
				s.Latency, _ = strconv.ParseFloat(parts[1], 64)
			}
		case "Zxid":
			s.Zxid, _ = strconv.ParseInt(value, 0, 64)
		case "Outstanding":
			s.Outstanding, _ = strconv.ParseInt(value, 10, 64)
		case "Connections":
			s.Connections, _ = strconv.ParseInt(value, 10, 64)
		}
	}
}

// Findings returns the findings about each server, in list order, and then those about the ensemble.
func (r Report) Findings() []doctor.Finding {
	serving := 0
	for _, s := range r.Servers {
		if s.Err == nil {
			serving++
		}
	}
	var out []doctor.Finding
	for _, s := range r.Servers {
		out = append(out, s.findings(serving > 0)...)
		if s.Err == nil && s.Granted != r.Requested {
			out = append(out, doctor.Finding{
				Level: doctor.Warn, Subject: "zookeeper " + s.Address, Code: batch.CodeConfiguration,
				Text:   fmt.Sprintf("grants a session timeout of %s instead of %s", s.Granted, r.Requested),
				Remedy: "change zookeeper.session_timeout, or the server's minSessionTimeout or maxSessionTimeout",
			})
		}
	}
	if serving == 0 {
		return out
	}
	return append(out, r.ensemble()...)
}

func (s Server) findings(others bool) []doctor.Finding {
	subject := "zookeeper " + s.Address
	if s.Err != nil {
		f := doctor.Finding{Level: doctor.Error, Subject: subject, Code: s.Err.Code, Text: strings.TrimPrefix(s.Err.Err.Error(), s.Address+" "), Remedy: s.Err.Remedy}
		if others && s.Err.Code != batch.CodeZKNotZK && s.Err.Code != batch.CodeZKNoAuth {
			f.Level = doctor.Warn // the client can use the other servers
		}
		return []doctor.Finding{f}
	}
	who := "serves"
	if s.Mode != "" {
		who += " as " + s.Mode
	}
	if s.Version != "" {
		number, _, _ := strings.Cut(s.Version, "-")
		who += ", version " + number
	}
	out := []doctor.Finding{{Subject: subject, Text: fmt.Sprintf("%s, answers in %s", who, rounded(s.Took))}}
	if s.Took > slowAnswer || s.Outstanding >= manyOutstanding || s.Latency >= longLatency {
		out = append(out, doctor.Finding{
			Level: doctor.Warn, Subject: subject, Code: batch.CodeZKOverloaded, Remedy: remedies[batch.CodeZKOverloaded],
			Text: fmt.Sprintf("overloaded: a session took %s, %d requests wait, requests take %.0f ms on average", rounded(s.Took), s.Outstanding, s.Latency),
		})
	}
	if v, ok := parseVersion(s.Version); ok {
		if text, tooOld := v.complaint(); text != "" {
			f := doctor.Finding{Level: doctor.Warn, Subject: subject, Code: batch.CodeZKVersion, Text: text, Remedy: remedies[batch.CodeZKVersion]}
			if tooOld {
				f.Level = doctor.Error
			}
			out = append(out, f)
		}
	}
	return out
}

// ensemble returns the findings about the number of servers.
func (r Report) ensemble() []doctor.Finding {
	warn := func(format string, args ...any) doctor.Finding {
		return doctor.Finding{
			Level: doctor.Warn, Subject: "zookeeper ensemble", Code: batch.CodeZKEnsemble, Text: fmt.Sprintf(format, args...), Remedy: remedies[batch.CodeZKEnsemble],
		}
	}
	n := len(r.Members)
	if n == 0 {
		for _, s := range r.Servers {
			if s.Mode == "standalone" {
				return []doctor.Finding{warn("a single server: nothing can be written while it is down, and its disk is the only copy")}
			}
		}
		n = len(r.Servers)
	}
	survives := (n - 1) / 2
	var out []doctor.Finding
	switch {
	case n == 1:
		return []doctor.Finding{warn("a single server: nothing can be written while it is down, and its disk is the only copy")}
	case n%2 == 0:
		out = append(out, warn("%d servers: an even number, which survives the loss of %d, as %d would", n, survives, n-1))
	default:
		out = append(out, doctor.Finding{Subject: "zookeeper ensemble", Text: fmt.Sprintf("%d servers: survives the loss of %d", n, survives)})
	}
	if len(r.Servers) < n && len(r.Members) > 0 {
		f := warn("zookeeper.servers names %d of the ensemble's %d servers", len(r.Servers), n)
		f.Remedy = "list all of them, so that the pipeline can fail over to any"
		out = append(out, f)
	}
	return out
}
