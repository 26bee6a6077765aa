package connectors

import (
	"strings"

	"github.com/tridentd/tridentd/connector"
	"github.com/tridentd/tridentd/internal/base/phrase"
)

// NoConnectionError is the error of a connector that names no server when `connections` has none for it either.
type NoConnectionError struct {
	Kind    string         // the key under `connections`
	Setting string         // names the server
	Example phrase.Setting // that setting with a value
}

// Message returns a message that lacks its subject: the source, sink or state.
func (e *NoConnectionError) Message() phrase.Phrase {
	return phrase.Of("names no %s, and %s", e.Setting, NoConnection(e.Kind))
}

func (e *NoConnectionError) Error() string { return e.Message().String() }

// NoConnection says that the file declares no shared connection of a kind.
func NoConnection(kind string) phrase.Phrase {
	return phrase.ByLanguage{
		YAML: "there is no " + kind + " under connections",
		SQL:  "connections." + kind + " is not set",
	}
}

// firstSet returns own, or shared if the file omits own.
func firstSet(own, shared connector.Value) connector.Value {
	if own.Set {
		return own
	}
	return shared
}

// databaseURL returns the connector's own database, or else the one of its kind under `connections`.
func databaseURL(c connector.Config) (url, passwordFile string, err error) {
	from := c.Value // a connector with its own URL must not receive the shared password
	if !c.Get("url").Set {
		from = c.Connections.Get(c.Key)
		if !from.Set {
			return "", "", &NoConnectionError{c.Key, "url", phrase.Option("url", "${"+strings.ToUpper(c.Key)+"_URL}")}
		}
	}
	return from.Get("url").Text, firstSet(c.Get("password_file"), from.Get("password_file")).Text, nil
}

func passwordFile() connector.Setting {
	return connector.Setting{
		Name: "password_file", Kind: connector.String, Doc: "A password file, read for each connection.",
	}
}

// deleteExpired is a setting of every built-in external store.
func deleteExpired() connector.Setting {
	return connector.Setting{
		Name: "delete_expired", Kind: connector.Bool, Default: "false",
		Doc: "Also deletes the mirrored rows of windows past their retention.",
	}
}
