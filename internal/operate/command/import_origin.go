package command

import (
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/client/zkaddr"
	"github.com/tridentd/tridentd/internal/operate/datadir"
)

// The origins of an import.
const (
	fromStormZK   = "storm-zk"
	fromTridentZK = "trident-zk"
	fromClient    = "storm-client"
	fromGroup     = "kafka-group"
	fromFile      = "file"
	fromStart     = "start" // only with rows of a state: the sources' own start settings
)

// originFlags say where an import comes from.
type originFlags struct {
	from     string
	servers  []string
	chroot   string
	zkPath   string
	ids      []string
	authFile string
	group    string
	path     string
}

func (o *originFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&o.from, "from", "", "where to read the offsets: see above")
	cmd.Flags().StringSliceVar(&o.servers, "servers", nil, "ZooKeeper servers, as host:port")
	cmd.Flags().StringVar(&o.chroot, "chroot", "", "ZooKeeper's chroot, /a/b")
	cmd.Flags().StringVar(&o.zkPath, "zk-path", "", "storm-zk: the spout's zkRoot; trident-zk: transactional.zookeeper.root (default /transactional)")
	cmd.Flags().StringSliceVar(&o.ids, "spout-id", nil, "storm-zk: the spout's id; trident-zk: the names passed to newStream in one topology")
	cmd.Flags().StringVar(&o.authFile, "zk-auth-file", "", "file that holds user:password, for digest authentication at ZooKeeper")
	cmd.Flags().StringVar(&o.group, "group", "", "storm-client, kafka-group: the consumer group")
	cmd.Flags().StringVar(&o.path, "path", "", "file: its path")
}

// check reports missing flags, and flags that belong to another origin. It moves a chroot from --servers to --chroot.
func (o *originFlags) check(withState bool) error {
	zk := o.from == fromStormZK || o.from == fromTridentZK
	group := o.from == fromClient || o.from == fromGroup
	switch {
	case o.from == "":
		return cmdline.UsageErrorf("specify the origin: --from storm-zk, trident-zk, storm-client, kafka-group or file")
	case !zk && !group && o.from != fromFile && o.from != fromStart:
		return cmdline.UsageErrorf("--from %q: expected storm-zk, trident-zk, storm-client, kafka-group or file", o.from)
	case o.from == fromStart && !withState:
		return cmdline.UsageErrorf("--from start imports no offsets and is only for state rows; if you have none, just run the pipeline")
	}
	for _, f := range []struct {
		name  string
		given bool
		fits  bool
		must  bool
	}{
		{"--servers", len(o.servers) > 0, zk, true},
		{"--spout-id", len(o.ids) > 0, zk, true},
		{"--zk-path", o.zkPath != "", zk, false},
		{"--chroot", o.chroot != "", zk, false},
		{"--zk-auth-file", o.authFile != "", zk, false},
		{"--group", o.group != "", group, true},
		{"--path", o.path != "", o.from == fromFile, true},
	} {
		switch {
		case f.given && !f.fits:
			return cmdline.UsageErrorf("%s has no meaning with --from %s", f.name, o.from)
		case f.must && f.fits && !f.given:
			return cmdline.UsageErrorf("--from %s needs %s", o.from, f.name)
		}
	}
	if zk {
		servers, chroot, err := zkaddr.Parse(o.servers, o.chroot)
		if err != nil {
			return cmdline.UsageErrorf("--servers: %w; %s", err, zkaddr.Syntax)
		}
		o.servers, o.chroot = servers, chroot
	}
	if o.chroot != "" && (!strings.HasPrefix(o.chroot, "/") || strings.HasSuffix(o.chroot, "/")) {
		return cmdline.UsageErrorf("--chroot %q: expected a path like /a/b", o.chroot)
	}
	if len(o.ids) > 1 && o.from == fromStormZK {
		return cmdline.UsageErrorf("--spout-id: --from storm-zk takes one id")
	}
	return nil
}

// root returns the parent path of the spouts' nodes, including the chroot.
func (o *originFlags) root() string {
	path := o.zkPath
	if path == "" && o.from == fromTridentZK {
		path = "/transactional" // Storm's default
	}
	path = strings.Trim(path, "/")
	if path != "" {
		path = "/" + path
	}
	return o.chroot + path
}

// ZooKeeperDialer opens a session. An empty user means no authentication.
type ZooKeeperDialer func(servers []string, user, password string) (datadir.ZooKeeper, error)

// origin converts flags that have passed check. dial is nil in a program without a ZooKeeper client.
func (o *originFlags) origin(dial ZooKeeperDialer) (datadir.Origin, error) {
	switch o.from {
	case fromStart:
		return datadir.FromStart{}, nil
	case fromFile:
		return datadir.FromFile{Path: o.path}, nil
	case fromClient, fromGroup:
		return datadir.FromGroup{Group: o.group, Storm: o.from == fromClient}, nil
	}
	if dial == nil {
		return nil, errNeedsDaemon("--from " + o.from)
	}
	return datadir.FromZooKeeper{
		Servers: o.servers, Trident: o.from == fromTridentZK, Root: o.root(), IDs: o.ids,
		Connect: func() (datadir.ZooKeeper, error) { return o.connect(dial) },
	}, nil
}

func (o *originFlags) connect(dial ZooKeeperDialer) (datadir.ZooKeeper, error) {
	if o.authFile == "" {
		return dial(o.servers, "", "")
	}
	b, err := os.ReadFile(o.authFile)
	if err != nil {
		return nil, cmdline.UsageErrorf("--zk-auth-file: %w", err)
	}
	user, password, ok := strings.Cut(strings.TrimRight(string(b), "\r\n"), ":")
	if !ok || user == "" {
		return nil, cmdline.UsageErrorf("--zk-auth-file %s holds no user:password", o.authFile)
	}
	return dial(o.servers, user, password)
}
