package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// kind is a kind of server: its script, and where that leaves the process' number.
type kind struct{ script, pidFile string }

var (
	kafka     = &kind{"kafka.sh", "node-1/kafka.pid"}
	zookeeper = &kind{"zookeeper.sh", "node-1/zookeeper.pid"}
	postgres  = &kind{"postgres.sh", "postgres.pid"}
)

// server is one that one of the scripts in scripts/servers runs.
type server struct {
	script, dir, address string
	pid                  int
	wasRunning           bool // before startServer
}

// startServer starts a server on a free port, with its files in dir. A server that already runs there is reused.
func startServer(ctx context.Context, root string, k *kind, dir string, options ...string) (*server, error) {
	s := &server{script: filepath.Join(root, "scripts", "servers", k.script), dir: dir}
	_, down := s.call(ctx, "status")
	s.wasRunning = down == nil
	if out, err := s.call(ctx, "start", append([]string{"--port", "auto"}, options...)...); err != nil {
		return nil, fmt.Errorf("%s start: %w\n%s", k.script, err, out)
	}
	out, err := s.call(ctx, "address")
	if err != nil {
		return nil, fmt.Errorf("%s address: %w\n%s", k.script, err, out)
	}
	s.address = strings.TrimSpace(out)
	b, err := os.ReadFile(filepath.Join(dir, k.pidFile))
	if err != nil {
		return nil, err
	}
	s.pid, err = strconv.Atoi(strings.TrimSpace(string(b)))
	return s, err
}

func (s *server) call(ctx context.Context, command string, args ...string) (string, error) {
	out, err := exec.CommandContext(ctx, s.script, append([]string{command, "--dir", s.dir}, args...)...).CombinedOutput()
	return string(out), err
}

// end stops the server; without keep its data go, too.
func (s *server) end(keep bool) error {
	command := "clean"
	if keep {
		command = "stop"
	}
	if out, err := s.call(context.Background(), command); err != nil {
		return fmt.Errorf("%s %s: %w\n%s", s.script, command, err, out)
	}
	return nil
}

// dropTopics removes the topics whose names begin so.
func (b *bench) dropTopics(ctx context.Context, prefix string) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.kafka.address))
	if err != nil {
		return err
	}
	defer cl.Close()
	adm := kadm.NewClient(cl)
	all, err := adm.ListTopics(ctx)
	if err != nil {
		return fmt.Errorf("listing topics: %w", err)
	}
	var gone []string
	for _, name := range all.Names() {
		if strings.HasPrefix(name, prefix) {
			gone = append(gone, name)
		}
	}
	if len(gone) == 0 {
		return nil
	}
	done, err := adm.DeleteTopics(ctx, gone...)
	if err = errors.Join(err, done.Error()); err != nil {
		return fmt.Errorf("removing topics: %w", err)
	}
	return nil
}
