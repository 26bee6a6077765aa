package pgsource

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/collation"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// This file compares the database's time zone and case rules with those that a file gets by default.

// SessionSettings are those that the database gives to a new session of our user.
type SessionSettings struct {
	TimeZone string
	// IsUTC says that TimeZone is UTC, under any name.
	IsUTC bool
	// SearchPath lists the schemas of the search path, as SQL. It may be empty.
	SearchPath string
	// UserSchemaFirst says that the path begins with UserSchema, so that it can differ for other roles.
	UserSchemaFirst bool

	styles []string // the value of each of textStyles
}

// readSessionSettings asks a session of its own, because those of the source replace these settings.
func (d Database) readSessionSettings(ctx context.Context) (s SessionSettings, _ error) {
	cfg, err := sqldb.PostgresSession(d.URL, d.PasswordFile)
	if err != nil {
		return s, err
	}
	cfg.ValidateConnect = requirePrimary
	pg, err := sqldb.ConnectPostgres(ctx, d.URL, d.PasswordFile, cfg)
	if err != nil {
		return s, failure("connect", err)
	}
	c := &conn{PgConn: pg}
	defer c.close()
	row, err := c.values(ctx, "read the settings", `SELECT
	(SELECT pg_catalog.string_agg(pg_catalog.quote_ident(s), ', ') FROM pg_catalog.unnest(pg_catalog.current_schemas(false)) s),
	(SELECT pg_catalog.bool_and(extract(timezone FROM t) OPERATOR(pg_catalog.=) 0)
		FROM pg_catalog.generate_series('1970-01-01', pg_catalog.now(), '3 months') t),
	pg_catalog.current_setting('search_path'),
	`+join(textStyles, textStyle.query), 3+len(textStyles))
	if err != nil {
		return s, err
	}
	return SessionSettings{
		TimeZone: pg.ParameterStatus("TimeZone"), SearchPath: row[0],
		UserSchemaFirst: slices.Index(SchemasIn(row[2]), UserSchema) == 0,
		IsUTC:           row[1] == "t", styles: row[3:],
	}, nil
}

// CaseRules describes what lower and upper do in a database.
type CaseRules struct {
	Unicode    bool // letters beyond ASCII have a case
	Full       bool // the capital of ß is SS, as in ICU
	Turkish    bool // the capital of i is not I
	Greek      bool // capitals lose their accents
	Lithuanian bool // the small letter of Ì keeps its dot
}

// readCaseRules takes the name of a collation as SQL.
func readCaseRules(ctx context.Context, c *conn, collate string) (CaseRules, error) {
	// 233 and 223 are é and ß in UTF-8 and in the usual encodings of one byte. The other encodings reject them.
	// 940, 913 and 204 are the Greek alpha with an accent, its capital without one, and Ì.
	const query = `SELECT ascii(upper(e COLLATE %[1]s)) <> ascii(lower(e COLLATE %[1]s)),
		length(upper(s COLLATE %[1]s)) = 2, upper('i' COLLATE %[1]s) COLLATE "C" <> 'I',
		ascii(upper(alpha COLLATE %[1]s)) = 913, length(lower(i COLLATE %[1]s)) > 1
	FROM getdatabaseencoding() encoding,
		LATERAL (SELECT encoding = 'UTF8' OR pg_encoding_max_length(pg_char_to_encoding(encoding)) = 1) letters (known),
		chr(CASE WHEN known THEN 233 ELSE 32 END) e, chr(CASE WHEN known THEN 223 ELSE 32 END) s,
		chr(CASE encoding WHEN 'UTF8' THEN 940 ELSE 32 END) alpha, chr(CASE encoding WHEN 'UTF8' THEN 204 ELSE 32 END) i`
	row, err := c.values(ctx, "read the case rules", fmt.Sprintf(query, collate), 5)
	if err != nil {
		return CaseRules{}, err
	}
	return CaseRules{
		Unicode:    row[0] == "t",
		Full:       row[1] == "t",
		Turkish:    row[2] == "t",
		Greek:      row[3] == "t",
		Lithuanian: row[4] == "t",
	}, nil
}

// compareLocale finds each setting that the file does not set, and that the database has another value for.
func (d Database) compareLocale(ctx context.Context, c *conn, tables []receiver.Table, cat *catalog) (found comparison, _ error) {
	if len(tables) == 0 || tables[0].Locale == nil {
		return found, nil
	}
	settings := sync.OnceValues(func() (SessionSettings, error) { return d.readSessionSettings(ctx) })
	if err := found.addZone(tables, settings); err != nil {
		return found, err
	}
	if err := found.addStyles(ctx, c, tables, cat, settings); err != nil {
		return found, err
	}
	err := found.addDefaultCase(ctx, c, tables)
	found.warnings = append(found.warnings, icuWarnings(tables)...)
	return found, err
}

func icuWarnings(tables []receiver.Table) []warning {
	queries := listQueries(tables, func(t receiver.Table) []string { return t.Locale.Approximate })
	if queries == "" {
		return nil
	}
	return []warning{{
		text: "the pipeline only approximates ICU for initcap after @ or :, for upper in Greek and for lower in Lithuanian, " +
			"so a few texts of " + queries + " may not equal the database's",
		remedy: phrase.Plain(`if that matters, give the argument COLLATE "C.utf8", in the database too`),
	}}
}

func (found *comparison) addZone(tables []receiver.Table, readSettings func() (SessionSettings, error)) error {
	if tables[0].Locale.SetsZone {
		return nil
	}
	readers := func(t receiver.Table) []string { return t.Locale.ZoneReaders() }
	queries := listQueries(tables, readers)
	if queries == "" {
		return nil
	}
	settings, err := readSettings()
	if err != nil {
		return unreadSetting("timezone", queries, err)
	}
	if settings.IsUTC {
		return nil
	}
	found.refuse(warning{
		text: fmt.Sprintf("the database has the time zone %s, and the pipeline UTC, so the rows of %s can differ from "+
			"the database's", settings.TimeZone, queries),
		remedy: phrase.Plain("write SET timezone = " + sqldb.Literal(settings.TimeZone) + ", or 'UTC' to keep these rows"),
	}, tables, readers)
	return nil
}

// unreadSetting is the error for a setting that some queries depend on, and that readSessionSettings has failed to read.
// The user has logged in before, so the usual cause is a lack of free connections.
func unreadSetting(setting, queries string, cause error) error {
	return batch.NewError(batch.Transient, batch.CodeUnavailable, "postgres",
		fmt.Errorf("the rows of %s depend on the database's %s, which cannot be read: %w", queries, setting, cause),
		"allow the user one more connection, or SET "+setting+" in the file")
}

func (found *comparison) addDefaultCase(ctx context.Context, c *conn, tables []receiver.Table) error {
	rules, err := readCaseRules(ctx, c, defaultCollation)
	if err != nil {
		return err
	}
	if cause, remedy := rules.differenceFrom(tables[0].Locale, tables[0].Collations.Default); cause != "" {
		isStated := tables[0].Locale.SetsCtype && tables[0].Collations.Default != "" // both decide the case rules
		readers := func(t receiver.Table) []string { return t.Locale.CaseReaders() }
		found.add(receiver.Difference{Cause: cause, Remedy: remedy}, isStated, tables, readers)
	}
	return nil
}

// differenceFrom says how the rules differ from those of a file, unless that has chosen others. collate is its lc_collate.
func (r CaseRules) differenceFrom(file *receiver.Locale, collate string) (difference, remedy string) {
	isFull := collation.HasFullCase(collate)
	switch {
	case r.Unicode && !file.SetsCtype:
		return "all letters have a case in the database, and only A to Z in the pipeline",
			"write SET lc_ctype = 'C.UTF-8', or 'C' to keep these rows"
	case !r.Unicode || !file.UnicodeCase || file.LibcCase:
	case r.Full && !isFull:
		return "the capital of ß is SS in the database, and the pipeline lacks such case rules of ICU",
			"SET lc_collate to the database's collation, such as 'en-US-x-icu' or 'pg_unicode_fast', " +
				"or lc_ctype to 'en_US.UTF-8' to keep these rows"
	case r.Turkish && !isFull:
		return "the capital of i is İ in the database, and I in the pipeline",
			"give those texts the collation tr-x-icu, or SET lc_ctype = 'en_US.UTF-8' to keep these rows"
	case !r.Full && isFull:
		return "the collation " + collate + " gives the pipeline the case rules of ICU, which the database lacks",
			"write SET lc_ctype = 'en_US.UTF-8'"
	case isFull && r != fullCaseRules(collate):
		return "the collation " + collate + " gives the pipeline the case rules of another language than the database's",
			"SET lc_collate to the database's collation"
	}
	return "", ""
}

// listQueries lists the queries that readers returns for any of some tables.
func listQueries(tables []receiver.Table, readers func(receiver.Table) []string) string {
	var all []string
	for _, t := range tables {
		all = append(all, readers(t)...)
	}
	slices.Sort(all)
	return strings.Join(slices.Compact(all), ", ")
}
