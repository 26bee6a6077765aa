package pgserve

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/format/pgtext"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/operate/adhoc"
)

// The version of PostgreSQL whose catalog is served. Clients choose their queries by it.
const (
	serverVersion    = "15.0"
	serverVersionNum = "150000"
)

const (
	maxSettings = 64   // that a session has set
	maxSetting  = 1024 // bytes of a name or a value
)

// settings are the run-time parameters of a session. They are not modified once with has returned them.
type settings struct {
	values map[string]string // those that have been set, by their canonical names

	locale       sqlfunc.Locale
	zone         *time.Location
	isoIntervals bool
	path         []string
	application  string
	isolation    string // of new transactions
	readAfter    readAfter
	maxStaleness time.Duration

	statementTimeout, idleInTransaction, idleSession time.Duration
}

// readAfter is the value of tridentd.read_after. The zero value waits for nothing.
type readAfter struct {
	now  bool
	txid batch.Txid
}

// parameter describes a setting.
type parameter struct {
	name, initial string
	// apply validates a value, stores its meaning and returns it as SHOW prints it. It is nil for a fixed setting.
	apply    func(s *settings, text string) (string, error)
	reported bool // the client is notified of changes
}

var parameters = []parameter{
	{name: "application_name", reported: true, apply: func(s *settings, text string) (string, error) {
		s.application = clip(text, maxName)
		return s.application, nil
	}},
	{name: "TimeZone", initial: "UTC", reported: true, apply: timeZone},
	{name: "IntervalStyle", initial: "postgres", reported: true, apply: func(s *settings, text string) (string, error) {
		style, err := oneOf("postgres", "iso_8601")(s, text)
		s.isoIntervals = style == "iso_8601"
		return style, err
	}},
	{name: "search_path", initial: `"$user", public`, apply: func(s *settings, text string) (_ string, err error) {
		s.path, err = parse.SplitIdentifiers(text, ',')
		return text, err
	}},
	{name: "default_transaction_isolation", initial: "read committed", apply: func(s *settings, text string) (_ string, err error) {
		s.isolation, err = oneOf(isolationLevels...)(s, text)
		return s.isolation, err
	}},
	{name: "statement_timeout", initial: "0", apply: duration(func(s *settings) *time.Duration { return &s.statementTimeout })},
	{name: "idle_session_timeout", initial: "0", apply: duration(func(s *settings) *time.Duration { return &s.idleSession })},
	{name: "idle_in_transaction_session_timeout", initial: "0", apply: duration(func(s *settings) *time.Duration { return &s.idleInTransaction })},
	{name: "tridentd.read_after", initial: "off", apply: parseReadAfter},
	{name: maxStalenessName, initial: "0", apply: duration(func(s *settings) *time.Duration { return &s.maxStaleness })},

	// These would change how values are written or read, so they take only what this server does.
	{name: "client_encoding", initial: "UTF8", reported: true, apply: encoding},
	{name: "DateStyle", initial: "ISO, MDY", reported: true, apply: dateStyle},
	{name: "standard_conforming_strings", initial: "on", reported: true, apply: always(true)},
	{name: "extra_float_digits", initial: "1", apply: oneOf("1", "2", "3")},
	{name: "bytea_output", initial: "hex", apply: oneOf("hex")},
	{name: "array_nulls", initial: "on", apply: always(true)},
	{name: "transform_null_equals", initial: "off", apply: always(false)},
	{name: "role", initial: "none", apply: oneOf("none")},

	// Every transaction is read-only, whatever a driver asks for.
	{name: "default_transaction_read_only", initial: "on", reported: true, apply: staysOn},
	{name: "transaction_read_only", initial: "on", apply: staysOn},

	// These have no effect here. Drivers and tools set them.
	{name: "client_min_messages", initial: "notice", apply: anything},
	{name: "default_transaction_deferrable", initial: "off", apply: anything},
	{name: "transaction_deferrable", initial: "off", apply: anything},
	{name: "lock_timeout", initial: "0", apply: anything},
	{name: "jit", initial: "off", apply: anything},
	{name: "geqo", initial: "on", apply: anything},
	{name: "enable_seqscan", initial: "on", apply: anything},
	{name: "plan_cache_mode", initial: "auto", apply: anything},
	{name: "max_parallel_workers_per_gather", initial: "0", apply: anything},
	{name: "work_mem", initial: "4MB", apply: anything},
	{name: "row_security", initial: "on", apply: anything},
	{name: "synchronous_commit", initial: "on", apply: anything},
	{name: "synchronize_seqscans", initial: "on", apply: anything},
	{name: "check_function_bodies", initial: "on", apply: anything},
	{name: "escape_string_warning", initial: "on", apply: anything},
	{name: "xmloption", initial: "content", apply: anything},
	{name: "default_tablespace", apply: anything},
	{name: "default_table_access_method", initial: "heap", apply: anything},
	{name: "lc_messages", initial: "C", apply: anything},

	{name: "server_version_num", initial: serverVersionNum},
	{name: "server_encoding", initial: "UTF8", reported: true},
	{name: "integer_datetimes", initial: "on", reported: true},
	{name: "is_superuser", initial: "off", reported: true},
	{name: inHotStandby, initial: "off"}, // see reportRole
	{name: "lc_collate", initial: "C"},
	{name: "lc_ctype", initial: "C"},
	{name: "max_identifier_length", initial: "63"},
	{name: "max_index_keys", initial: "32"},

	// session.show computes these.
	{name: "server_version", reported: true},
	{name: "session_authorization", reported: true},
	{name: "transaction_isolation"},
	{name: "max_connections"},
	{name: "ssl"},
	{name: "tridentd.txid"},
}

func findParameter(name string) *parameter {
	for i := range parameters {
		if strings.EqualFold(parameters[i].name, name) {
			return &parameters[i]
		}
	}
	return nil
}

func canonicalName(name string) string {
	if p := findParameter(name); p != nil {
		return p.name
	}
	return strings.ToLower(name)
}

func parameterNames() (all []string) {
	for _, p := range parameters {
		all = append(all, p.name)
	}
	slices.SortFunc(all, func(a, b string) int { return cmp.Compare(strings.ToLower(a), strings.ToLower(b)) })
	return all
}

func unknownSetting(name string) error {
	return failure(pgerror.UndefinedObject,
		"unrecognized configuration parameter %q", name).withHint("SHOW ALL lists them")
}

func invalidSetting(name, text string, cause error) error {
	return failure(pgerror.InvalidParameterValue,
		"invalid value for parameter %q: %q", name, text).withHint(cause.Error())
}

var errTooManySettings = failure(pgerror.ProgramLimitExceeded,
	"a session can set at most %d parameters, of %d bytes each", maxSettings, maxSetting)

func (s *settings) get(name string) (string, error) {
	if p := findParameter(name); p != nil {
		return s.valueOf(p), nil
	}
	if text, set := s.values[canonicalName(name)]; set {
		return text, nil
	}
	return "", unknownSetting(name)
}

func (s *settings) valueOf(p *parameter) string {
	if text, set := s.values[p.name]; set {
		return text
	}
	return p.initial
}

// with returns the settings with one changed. As in PostgreSQL, an application may use any name with a dot.
func (s *settings) with(name, text string) (*settings, error) {
	changed := *s
	name, text = strings.Clone(canonicalName(name)), strings.Clone(text)
	switch p := findParameter(name); {
	case len(name) > maxSetting || len(text) > maxSetting:
		return nil, errTooManySettings
	case !utf8.ValidString(name+text) || strings.Contains(text, "\x00"):
		return nil, failure(pgerror.CharacterNotInRepertoire, "a setting is not valid UTF-8, or has a zero byte")
	case p == nil && (!strings.Contains(name, ".") || strings.HasPrefix(name, "tridentd.")):
		return nil, unknownSetting(name)
	case p == nil:
	case p.apply == nil:
		return nil, failure(pgerror.CannotChangeParameter, "parameter %q cannot be changed", name)
	default:
		shown, err := p.apply(&changed, text)
		if err != nil {
			return nil, invalidSetting(name, text, err)
		}
		text = shown
	}
	changed.values = maps.Clone(s.values)
	changed.values[name] = text
	if len(changed.values) > maxSettings {
		return nil, errTooManySettings
	}
	return &changed, nil
}

// size estimates the bytes of the settings.
func (s *settings) size() (n int64) {
	for name, text := range s.values {
		n += int64(len(name) + len(text) + 64)
	}
	return n
}

// startupSettings returns the settings of a new session.
func startupSettings(pipeline *adhoc.Catalog, startup map[string]string) (s *settings, err error) {
	locale := pipeline.Locale
	s = &settings{
		values: map[string]string{"TimeZone": cmp.Or(locale.Zone, "UTC")},
		locale: locale, zone: locale.Location(), path: []string{"$user", "public"}, isolation: "read committed",
	}
	if locale.Unicode {
		s.values["lc_ctype"] = "C.UTF-8"
	}
	changes, err := commandLineSettings(startup["options"])
	if err != nil {
		return nil, err
	}
	if pipeline.SessionPath != "" {
		changes = slices.Insert(changes, 0, assignment{name: "search_path", value: pipeline.SessionPath})
	}
	if pipeline.MaxStaleness > 0 {
		millis := min(max(pipeline.MaxStaleness.Milliseconds(), 1), math.MaxInt32)
		changes = slices.Insert(changes, 0, assignment{name: maxStalenessName, value: strconv.FormatInt(millis, 10)})
	}
	for _, name := range slices.Sorted(maps.Keys(startup)) {
		if !slices.Contains([]string{"user", "database", "options", "replication"}, name) {
			changes = append(changes, assignment{name: name, value: startup[name]})
		}
	}
	for _, a := range changes {
		if s, err = s.with(a.name, a.value); err != nil {
			return nil, err
		}
	}
	return s, nil
}

var (
	optionWord = regexp.MustCompile(`(?s)(\\.|[^\s\\])+`)
	escaped    = regexp.MustCompile(`(?s)\\(.)`)
)

// commandLineSettings reads the startup parameter options, as in "-c name=value --name=value".
func commandLineSettings(options string) (all []assignment, _ error) {
	words := optionWord.FindAllString(options, -1)
	for i := 0; i < len(words); i++ {
		word := words[i]
		if word == "-c" && i+1 < len(words) {
			i++
			word += words[i]
		}
		name, text, ok := strings.Cut(escaped.ReplaceAllString(word, "$1"), "=")
		if !ok || !strings.HasPrefix(name, "-c") && !strings.HasPrefix(name, "--") {
			return nil, failure(pgerror.SyntaxError,
				"invalid command-line argument for server process: %s", word).withHint("write -c name=value")
		}
		all = append(all, assignment{name: strings.ReplaceAll(name[2:], "-", "_"), value: text})
	}
	return all, nil
}

func anything(_ *settings, text string) (string, error) { return text, nil }

func oneOf(choices ...string) func(*settings, string) (string, error) {
	return func(_ *settings, text string) (string, error) {
		if i := slices.Index(choices, strings.ToLower(text)); i >= 0 {
			return choices[i], nil
		}
		return "", errors.New("available values: " + strings.Join(choices, ", "))
	}
}

func onOff(b bool) string {
	if b {
		return "on"
	}
	return "off"
}

func always(want bool) func(*settings, string) (string, error) {
	return func(_ *settings, text string) (string, error) {
		if b, err := pgtext.ParseBool(text); err != nil || b != want {
			return "", errors.New("the only available value is " + onOff(want))
		}
		return onOff(want), nil
	}
}

func staysOn(_ *settings, text string) (string, error) {
	_, err := pgtext.ParseBool(text)
	return "on", err
}

// encoding takes the encodings that need no conversion.
func encoding(_ *settings, text string) (string, error) {
	switch strings.NewReplacer("-", "", "_", "", "'", "").Replace(strings.ToLower(text)) {
	case "utf8", "unicode":
		return "UTF8", nil
	case "sqlascii":
		return "SQL_ASCII", nil
	}
	return "", errors.New("this server speaks only UTF8")
}

// dateStyle takes any order of the fields, which matters only for dates that this server refuses as ambiguous.
func dateStyle(_ *settings, text string) (string, error) {
	order := "MDY"
	for part := range strings.SplitSeq(strings.ToUpper(text), ",") {
		switch part := strings.TrimSpace(part); part {
		case "ISO":
		case "MDY", "DMY", "YMD":
			order = part
		default:
			return "", errors.New("the only available style is ISO")
		}
	}
	return "ISO, " + order, nil
}

func timeZone(s *settings, text string) (string, error) {
	shown, name, err := pgtext.SessionZone(text)
	if err != nil {
		return "", err
	}
	s.locale = s.locale.InZone(name)
	s.zone = s.locale.Location()
	return shown, nil
}

var timeUnits = []struct {
	name   string
	length time.Duration
}{{"d", 24 * time.Hour}, {"h", time.Hour}, {"min", time.Minute}, {"s", time.Second}, {"ms", time.Millisecond}, {"us", time.Microsecond}}

// duration reads a time with a unit, or in milliseconds.
func duration(field func(*settings) *time.Duration) func(*settings, string) (string, error) {
	return func(s *settings, text string) (string, error) {
		text = strings.TrimSpace(text)
		number := strings.TrimRight(text, "abcdefghijklmnopqrstuvwxyz")
		n, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
		millis := math.NaN()
		for _, u := range timeUnits {
			if u.name == cmp.Or(text[len(number):], "ms") {
				millis = math.RoundToEven(n * float64(u.length) / float64(time.Millisecond))
			}
		}
		if valid := millis >= 0 && millis <= math.MaxInt32; err != nil || !valid {
			return "", errors.New("write milliseconds, or a number with one of the units us, ms, s, min, h and d, up to 24 days")
		}
		d := time.Duration(millis) * time.Millisecond
		*field(s) = d
		for _, u := range timeUnits {
			if d > 0 && d%u.length == 0 {
				return fmt.Sprintf("%d%s", int64(d/u.length), u.name), nil
			}
		}
		return "0", nil
	}
}

func parseReadAfter(s *settings, text string) (string, error) {
	text = strings.ToLower(text)
	switch text {
	case "", "off":
		s.readAfter = readAfter{}
		return "off", nil
	case "now":
		s.readAfter = readAfter{now: true}
		return text, nil
	}
	txid, err := strconv.ParseUint(text, 10, 63)
	if err != nil {
		return "", errors.New("write 'now', 'off' or a txid")
	}
	s.readAfter = readAfter{txid: batch.Txid(txid)}
	return text, nil
}
