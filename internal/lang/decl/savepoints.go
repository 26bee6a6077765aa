package decl

import (
	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/internal/plan"
)

func savepointsField() *setting.Field {
	return &setting.Field{
		Name: "savepoints", Kind: setting.Object, Doc: "Scheduled savepoints.", Fields: []*setting.Field{
			{
				Name: "to", Kind: setting.String, Required: true,
				Doc: "A directory or bucket URL (`s3://name/prefix?region=…`, `azblob://…`), also used by " +
					"`savepoint`. Savepoints on the store's disk are lost with that disk.",
				Example: "to: /mnt/backup",
			},
			{
				Name: "every", Kind: setting.Duration, Min: 1, Default: "1h",
				Doc: "The interval. Skipped if nothing has committed.",
			},
			{
				Name: "keep", Kind: setting.Int, Min: 1, Default: "24",
				Doc: "How many scheduled savepoints to keep. Others are never removed.",
			},
		},
	}
}

func savepointsOf(n *setting.Node) plan.Savepoints {
	s := plan.Savepoints{To: n.Get("to").Str()}
	if v := n.Get("every"); v != nil {
		s.Every = v.Duration
	}
	if v := n.Get("keep"); v != nil {
		s.Keep = int(v.Int)
	}
	return s
}
