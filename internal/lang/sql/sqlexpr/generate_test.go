package sqlexpr_test

import (
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
)

// forms has the ways to write an expression of each class. <class> stands for an operand, and «a¦b» for a choice.
var forms = map[string][]string{
	"bool": {
		"<bool> «AND¦OR» <bool>", "NOT <bool>", "<bool> IS «¦NOT» «TRUE¦FALSE¦UNKNOWN»", "<any> IS «¦NOT» NULL",
		"<T> <cmp> <T>", "<T> <cmp> <T>", "<number> <cmp> <number>", "<time> <cmp> <time>", "<T> IS «¦NOT» DISTINCT FROM <T>",
		"<number> IS DISTINCT FROM <number>", "<T> «¦NOT» BETWEEN «¦SYMMETRIC» <T> AND <T>", "<T> «¦NOT» IN (<T>, <T>, <T>)",
		"<number> «¦NOT» IN (1, 0.1, «2.5¦NULL¦'3'¦16777217»)", "<text> «¦NOT» IN ('a', 'abc', «'1'¦NULL»)", "<int> IN (1, 2, 3)",
		"<iv> IN ('1 day', '1 mon')", "<date> IN ('2024-02-29', '1600-03-01')", "<float> IN ('NaN', 0)",
		"(<int>, <text>) <cmp> (<int>, <text>)", "(<int>, <bool>) «¦NOT» IN ((1, true), (<int>, NULL))", "(<int>, <text>) IS «¦NOT» NULL",
		"(<int>, <bool>) IS DISTINCT FROM (<int>, <bool>)",
		"<text> «¦NOT» «LIKE¦ILIKE» <like>", "<text> LIKE <text>", "<text> LIKE <like> ESCAPE «'!'¦''¦'a'»",
		"<text> «~¦~*¦!~¦!~*» <regex>", "regexp_like(<text>, <regex>)", "starts_with(<text>, <text>)", "<text> ^@ <text>",
		"<text> «¦NOT» SIMILAR TO «'%(b|d)%'¦'[a-c]+'¦'a_c'¦'_.%'¦'a{3}'»",
		"<number> <cmp> «ANY¦ALL» (<ints>)", "<text> «=¦<>¦LIKE» «ANY¦ALL» (<texts>)", "<int> = ANY ('{1,2}')",
		"<ints> «@>¦<@¦&&» <ints>", "<texts> «@>¦&&» <texts>", "<json> «@>¦<@» <json>", "<json> ? <text>", "<json> «?|¦?&» <texts>",
		"<text>::boolean", "<int4>::boolean", "<json>::boolean",
		"<char> <cmp> «<char>¦<text>¦v¦'a'¦'a  '¦'abcde'»", "«<text>¦'a '» <cmp> <char>", "<char> «¦NOT» IN ('a', 'abc ', «'1'¦c2»)",
		"<char> «LIKE¦NOT ILIKE¦~¦!~*» «'a'¦'a_ %'¦'a $'¦<text>»", "<char> = ANY («ac¦'{a,abc}'»)", "ac «@>¦=¦<» «'{a}'¦ARRAY[<char>]»",
		"<mood> <cmp> «<mood>¦'ok'¦'a, b'»", "<mood> «¦NOT» IN ('sad', «'abc'¦NULL¦e2»)", "<mood> <cmp> «ANY¦ALL» (ae)",
		"ae «@>¦&&¦<¦=» ARRAY[<mood>]", "<clock> <cmp> «<clock>¦<iv>¦'4:05:06.7'»", "<nan> <cmp> «<nan>¦<number>¦'NaN'»",
		"<nan> IN ('NaN', 1)", "<endless> <cmp> «<endless>¦<time>¦'infinity'¦'-infinity'»", "isfinite(«<endless>¦<time>¦<iv>»)",
		"tsi IN ('infinity', '2024-02-29 12:34:56.789')",
	},
	"int4": {
		"<int4> «+¦-¦*¦/¦%¦&¦|¦#¦<<¦>>» <int4>", "«-¦+¦~¦@» <int4>", "<number>::integer", "<bool>::integer", "<text>::integer",
		"<json>::integer", "«length¦char_length¦octet_length¦ascii»(<text>)", "«length¦octet_length»(<bytes>)", "strpos(<text>, <text>)",
		"position(<text> IN <text>)", "<date> - <date>", "cardinality(<array>)", "«array_length¦array_lower¦array_upper»(<array>, <small>)",
		"(<ints>)[<small>]", "array_position(<ints>, <int4>)", "array_position(<texts>, <text>)", "jsonb_array_length(<json>)",
		"scale(<numeric>)", "«length¦octet_length¦ascii»(<char>)", "«<char>¦<nan>»::integer", "array_position(ae, <mood>)",
		"json_array_length(<rawjson>)", "di - d",
	},
	"int": {
		"<int4>", "<int> «+¦-¦*¦/¦%¦&¦|¦#» <int>", "<int> «<<¦>>» <int4>", "«-¦~» <int>", "abs(<int>)", "mod(<int>, <int>)",
		"<number>::«smallint¦bigint»", "<text>::bigint",
	},
	"numeric": {
		"<numeric> «+¦-¦*¦/¦%» <exact>", "<exact> «+¦-¦*¦/» <numeric>", "<numeric> / <numeric>", "- <numeric>",
		"«abs¦round¦trunc¦floor¦ceil¦ceiling¦sign¦sqrt¦trim_scale»(<numeric>)", "«round¦trunc»(<exact>, <small>)", "«div¦mod»(<numeric>, <exact>)",
		"<number>::«numeric¦numeric(5,2)¦numeric(20)¦numeric(38,10)¦numeric(3,3)»", "<text>::numeric", "<json>::numeric", "(am)[<small>]",
		"«ln¦log¦log10»(<numeric>)", "log(<numeric>, <exact>)", "exp(«m % 50¦n¦m2¦j / 3.0¦-2000.0»)", "power(<numeric>, «<small>¦0.5¦-1.25¦j / 3.0¦17»)",
		"«2¦100¦1.0001¦0.999¦-1.0» ^ «(m % 30)¦(n % 9)¦20000.0»",
		"extract(«hour¦minute¦second¦milliseconds¦microseconds¦epoch¦day» FROM <clock>)",
		"extract(<field> FROM <time>)", "extract(«epoch¦year¦month¦day¦hour¦minute¦second¦milliseconds¦decade¦century» FROM <iv>)",
	},
	"float": {
		"<float> «+¦-¦*¦/» <number>", "<number> «+¦-¦*¦/» <float>", "- <float>", "«abs¦round¦trunc¦floor¦ceil¦sign¦sqrt¦radians¦degrees»(<float>)",
		"«round¦floor¦sqrt»(<int>)", "<number>::«real¦float8»", "<text>::«real¦float8»", "<json>::float8", "pi()",
		"date_part('<field>', <time>)", "<small> ^ <small>",
	},
	"text": {
		"<text> || <text>", "<text> || <scalar>", "<scalar> || <text>", "<any>::text", "<any>::text", "<any>::varchar(3)",
		"«lower¦upper¦initcap¦reverse¦md5¦btrim¦ltrim¦rtrim»(<text>)", "trim(«BOTH¦LEADING¦TRAILING» <text> FROM <text>)",
		"«substr¦left¦right»(<text>, <int4>)", "substring(<text> FROM <int4> FOR <int4>)", "substring(<text> FOR <small>)",
		"«lpad¦rpad¦repeat»(<text>, <small>)", "«lpad¦rpad»(<text>, <small>, <text>)", "«replace¦translate»(<text>, <text>, <text>)",
		"split_part(<text>, «','¦'a'¦''¦'aa'¦' '», <small>)", "overlay(<text> PLACING <text> FROM <small> «¦FOR <small>»)", "chr(<int4>)",
		"to_hex(«l¦<int4>»)", "concat(<any>, <any>)", "format('%s%% of %s', <any>, <any>)", "concat_ws(<text>, <any>, <any>)", "encode(<bytes>, «'hex'¦'base64'»)",
		"convert_from(<bytes>, 'UTF8')", "substring(<text> FROM <regex>)", `regexp_replace(<text>, <regex>, «'X'¦'<\&>'¦'\2\1\\\x'»«¦, 'i'»)`,
		`regexp_replace(<text>, «'[a-c]'¦'\s+'¦'^.'¦'(a)(b)?'¦'\y\w'», «''¦'[\1]'», «'g'¦'gi'»)`,
		"to_char(<time>, <template>)", "to_char(<number>, <digits>)", "<json> ->> «<text>¦<small>»", "<json> #>> <texts>", "jsonb_typeof(<json>)",
		"jsonb_extract_path_text(<json>, 'c', <text>)", "array_to_string(<array>, <text>«¦, <text>»)", "(<texts>)[<small>]", `<text> COLLATE "C"`,
		"<char> || «<char>¦<text>¦<int>»", "«upper¦md5¦reverse»(<char>)", "concat(<char>, «ip¦<nan>¦<endless>», <rawjson>)", "format('%s|', <char>)",
		"«<char>¦<nan>¦<endless>¦<rawjson>¦ip¦ac¦ae»::text", "array_to_string(«ac¦ae¦ac::text[]¦ARRAY[ip]¦enum_range(e)», '|')",
		"<rawjson> ->> «<text>¦<small>¦'a'¦'c'»", "<rawjson> #>> «<texts>¦'{}'¦'{a,0}'»", "json_typeof(<rawjson>)",
		"json_extract_path_text(<rawjson>, 'c', «'d'¦<text>»)", "to_char(<endless>, 'YYYY')", "to_char(<nan>, '«999.9¦FM9¦S990»')",
		"to_jsonb(«<nan>¦<endless>¦ip») #>> '{}'", "extract(«month¦dow¦day¦year¦epoch» FROM <endless>)::text", "<nan>::float8::text",
	},
	"char": {
		"<any>::«char¦char(3)¦bpchar»", "<char>::«char(2)¦char(6)»", "(ac)[<small>]", "coalesce(<char>, «<text>¦'x'¦c2»)",
		"CASE WHEN <bool> THEN <text> ELSE <char> END", "«greatest¦least¦nullif¦coalesce»(<char>, <char>)",
	},
	"mood": {"<text>::mood", "<char>::mood", "<mood>::text::mood", "(ae)[<small>]", "«enum_first¦enum_last»(«e¦NULL::mood»)"},
	"clock": {
		"<clock> «+¦-» <iv>", "<iv> + <clock>", "«<ts>¦<tz>¦<iv>¦tsi¦tzi»::time", "<clock>::«time(0)¦time(2)¦text::time»",
		"make_time(<small>, <small>, «0¦1.5¦60»)", "(ARRAY[<ts>]::timestamp[]::time[])[1]",
	},
	"nan": {
		"<nan> «+¦-¦*¦/¦%» «<nan>¦<exact>»", "<exact> «-¦/¦%» <nan>", "- <nan>", "«abs¦round¦trunc¦floor¦ceil¦sign¦sqrt¦trim_scale¦ln»(<nan>)",
		"«round¦trunc»(<nan>, <small>)", "«div¦log»(<nan>, <nan>)", "power(«nn¦nm¦1.0», «nm¦0»)", "exp(nm)", "<nan>::numeric(5,1)", "f::numeric",
		"«greatest¦least¦coalesce¦nullif»(<nan>, «<nan>¦<exact>»)", "(ARRAY[nm])[1]",
	},
	"endless": {
		"<endless> «+¦-» <iv>", "di «+¦-» <small>", "<endless>::«date¦timestamp¦timestamptz¦timestamp(0)¦text::timestamptz¦text::date»",
		"date_trunc('<unit>', <endless>)", "«tsi¦tzi» AT TIME ZONE <zone>", "date_bin('1 day', tsi, «ts¦tsi»)", "di + <clock>",
		"«greatest¦least¦coalesce»(<endless>, <time>)",
	},
	"rawjson": {
		"<rawjson> -> «<text>¦<small>¦'a'¦'c'»", "<rawjson> #> «<texts>¦'{}'¦'{a,-1}'»", "json_extract_path(<rawjson>, «'a'¦'c', 'd'»)",
		"to_json(«<any>¦<char>¦<nan>¦<endless>¦<rawjson>¦ac¦ip»)", "json_strip_nulls(<rawjson>)", "«<text>¦<json>»::json",
		"json_build_array(«¦<any>, <rawjson>¦<nan>, NULL»)", "json_build_object(«¦<scalar>, <any>, 'k', <rawjson>¦<char>, 1, <nan>, <nan>»)",
		"array_to_json(«<array>¦am¦ARRAY[jt]»«¦, <bool>»)", "json_object(<texts>«¦, <texts>»)", "row_to_json(ROW(<any>, ROW(<rawjson>), 'a')«¦, <bool>»)",
		"coalesce(<rawjson>, <rawjson>)", "to_json(ROW(<any>))",
	},
	"bytes": {"<bytes> || <bytes>", "<text>::bytea", "sha256(<bytes>)", "convert_to(<text>, 'UTF8')", "decode(encode(<bytes>, 'base64'), 'base64')"},
	"uuid":  {"md5(<text>)::uuid"},
	"date": {
		"<date> «+¦-» <small>", "<small> + <date>", "<time>::date", "date(<ts>)", "make_date(2024, <small>, <small>)", "<date>::text::date",
		"to_date(to_char(<time>, 'DD Mon YYYY'), 'DD/Mon/YYYY')",
	},
	"ts": {
		"<ts> «+¦-» <iv>", "<date> «+¦-» <iv>", "<iv> + <ts>", "<time>::«timestamp¦timestamp(0)¦timestamp(3)»", "date_trunc('<unit>', <ts>)",
		"<tz> AT TIME ZONE <zone>", "date_bin(«'15 minutes'¦'1 day'¦'7 hours'», <ts>, <ts>)", "<time>::text::timestamp",
		"make_timestamp(2024, 2, 28, <small>, <small>, «0¦1.5¦60»)", "«<date>¦<ts>» «+¦-» <clock>", "<clock> + <date>",
	},
	"tz": {
		"<tz> «+¦-» <iv>", "<time>::timestamptz", "date_trunc('<unit>', «<tz>¦<date>»)", "<ts> AT TIME ZONE <zone>", "to_timestamp(«m¦i¦j»)",
		"<time>::text::timestamptz", "date_trunc('<unit>', <tz>, <zone>)", "<ts>::text::timestamptz", "(ARRAY[<time>]::text::timestamptz[])[1]",
		"make_timestamptz(2024, «3, 31¦10, 27», <small>, 30, 0«¦, <zone>»)", "to_timestamp(<ts>::text, 'YYYY-MM-DD HH24:MI:SS.US')",
		"(ARRAY[<tz>]::«date¦timestamp¦text»[]::timestamptz[])[1]",
	},
	"iv": {
		"<iv> «+¦-» <iv>", "- <iv>", "<iv> «*¦/» «<small>¦0.3¦2.5¦-1.75¦7»", "1.5 * <iv>", "<ts> - <time>", "age(<time>, <time>)",
		"«justify_days¦justify_hours¦justify_interval»(<iv>)", "<iv>::text::interval", "make_interval(«days¦hours¦secs¦weeks» => <small>)",
		"make_interval(<small>, <small>)", "<clock> - <clock>", "<clock>::interval", "tsi - ts",
	},
	"json": {
		"<json> -> «<text>¦<small>¦'a'¦'c'»", "<json> #> <texts>", "<json> || <json>", "<json> - «<text>¦<small>¦<texts>»", "to_jsonb(<any>)",
		"jsonb_build_array(<any>, <any>)", "jsonb_build_object(<scalar>, <any>, 'k', <any>)", "jsonb_strip_nulls(<json>)", "<text>::jsonb",
		"jsonb_set(<json>, «<texts>¦'{3,0}'¦'{-9}'¦'{4,a}'¦'{bb,7}'¦'{a,x}'», <json>«¦, <bool>»)", "(<json>)[«'a'¦0¦-1¦<text>»]",
		"<rawjson>::jsonb", "to_jsonb(«<rawjson>¦<char>¦<endless>¦ARRAY[nm]¦ARRAY[jt]¦ROW(<any>, <nan>)»)", "jsonb_build_array(<nan>, ROW(<any>))",
		"jsonb_object(<texts>«¦, <texts>»)", "to_jsonb(<nan>) || <json>",
	},
	"ints": {
		"ARRAY[<int4>, <int4>]", "<ints> || «<ints>¦<int4>¦'{7}'»", "<int4> || <ints>", "«array_append¦array_remove»(<ints>, <int4>)",
		"array_cat(<ints>, <ints>)", "(<ints>)[«¦<small>»:«¦<small>»]", "<text>::integer[]", "am::integer[]", "<ints>::text::integer[]",
	},
	"texts": {
		"ARRAY[<text>, <text>]", "<texts> || «<texts>¦<text>»", "string_to_array(<text>, «','¦''¦NULL¦<text>»«¦, 'a'»)", "<array>::text[]",
		"regexp_match(<text>, <regex>)", "regexp_split_to_array(<text>, <regex>)", "<texts>::text::text[]", "ARRAY[<any>::text, 1]::text[]",
	},
}

// anyForms are for every class. <T> is that class.
var anyForms = []string{
	"CASE WHEN <bool> THEN <T> «¦WHEN <bool> THEN <T>» «¦ELSE <T>» END", "CASE <small> WHEN 1 THEN <T> WHEN <int> THEN <T> END",
	"coalesce(<T>, <T>«¦, NULL»)", "nullif(<T>, <T>)", "«greatest¦least»(<T>, <T>«¦, <T>»)",
}

// leaves has the operands of each class that nest no further.
var leaves = map[string]string{
	"bool": "b¦b2¦b¦b2¦true¦false¦NULL::boolean", "int4": "i¦j¦i¦j¦0¦1¦2¦(-1)¦7", "int": "s¦i¦j¦l¦s¦l¦3¦5000000000",
	"numeric": "m¦m2¦n¦m¦m2¦n¦1.0¦0.50¦3.¦1e3¦100.00¦(-0.007)", "float": "r¦f¦r¦f¦0.1::real¦2::float8",
	"text": "t¦t2¦v¦t¦t2¦'a'::text¦'b'::text¦''::text", "bytes": `y¦y¦'\x61'::bytea¦'a\\\001'::bytea`,
	"uuid": "u¦u¦'{a0eebc999c0b4ef8bb6d6bb9bd380a11}'::uuid", "date": "d¦d¦date '2024-01-31'", "ts": "ts¦ts¦timestamp '2001-09-09 01:46'",
	"tz":   "tz¦tz¦timestamptz '2024-01-01T00:00:00-08'",
	"iv":   "iv¦iv2¦iv¦iv2¦interval '1' month¦interval '90' day¦interval '1.5 hours'",
	"json": `js¦js2¦js¦js2¦'{"a":1}'::jsonb¦'[1e2, "a"]'::jsonb`, "ints": "ai¦ai¦ARRAY[1, 2]¦ARRAY[]::integer[]", "texts": "at¦at¦ARRAY['a', 'c']",

	"char": "c¦c2¦c¦c2¦'a'::char(3)", "mood": "e¦e2¦e¦e2¦'ok'::mood", "clock": "tm¦tm2¦tm¦time '4:05 PM'", "nan": "nn¦nm¦nn¦nm¦'nan'::numeric",
	"endless": "di¦tsi¦tzi¦di¦tsi¦tzi¦date 'infinity'¦timestamp '-Infinity'", "rawjson": `jt¦jt¦jt¦'{"a" : [1.0, {"b":null}]}'::json`,

	"small": "j¦j¦j¦0¦1¦2¦3¦(-1)¦(-2)", "cmp": "=¦<>¦<¦<=¦>¦>=",
	"field":  "year¦month¦day¦hour¦minute¦second¦milliseconds¦microseconds¦epoch¦dow¦isodow¦doy¦week¦isoyear¦quarter¦decade¦century¦millennium",
	"unit":   "second¦minute¦hour¦day¦week¦month¦quarter¦year¦decade¦century¦millennium¦milliseconds",
	"zone":   "'UTC'¦'Europe/Paris'¦'America/New_York'¦'Asia/Kolkata'¦'america/sao_paulo'",
	"digits": "'999'¦'FM999G990D00'¦'S0999.9'¦'9,999.99MI'¦'FM9.99'",
	"like":   `'a%'¦'%c'¦'%b%'¦'a_c'¦'_'¦'%'¦''¦'a\%c'¦'%_%_'¦'%é_à%'¦'hello%'¦'a%a%a'¦'%o_,%d'¦'a!%c'¦'%__語'`,
	"regex": `'a'¦'^a.c$'¦'[a-c]+'¦'(\w+)\W+(\w+)'¦'\d{2}'¦'a|ab'¦'(?:^|&)id=([^&]*)'¦'\s*'¦'[[:upper:]]'¦'(a)(x)?'¦'l.*?o'¦'É'¦` +
		`'[^\d,]'¦'(foo|ba)(.*)'¦'\ybar'¦''¦'(a*)(a*)'¦'[]%-]'¦'(?i)hello'¦'(a)+'`,
	"template": `'YYYY-MM-DD'¦'HH24:MI:SS.US'¦'FMDay, FMDD Mon YY'¦'IYYY-"W"IW-ID'¦'Month DDD Q D'¦'hh12:mi am MS'¦'DY MONTH dy FMHH'¦''`,
}

// unions are the classes that stand for one of several others.
var unions = map[string]string{
	"exact": "int¦numeric", "number": "int¦numeric¦float", "time": "date¦ts¦tz", "array": "ints¦texts",
	"scalar": "bool¦int¦numeric¦float¦text¦bytes¦uuid¦date¦ts¦tz¦iv¦mood¦clock",
	"any":    "bool¦int¦numeric¦numeric¦float¦text¦bytes¦uuid¦date¦ts¦tz¦iv¦json¦ints¦texts¦mood¦clock",
	// These have values or rules that some forms for any class do not take.
	"special": "char¦nan¦endless¦rawjson",
}

var (
	operandPattern = regexp.MustCompile(`<(T|[a-z][a-z0-9]+)>`)
	choicePattern  = regexp.MustCompile(`«[^«»]*»`)
)

type generator struct{ *rand.Rand }

func (g generator) oneOf(choices string) string {
	all := strings.Split(choices, "¦")
	return all[g.IntN(len(all))]
}

// expression returns an expression of a class, nested at most depth levels.
func (g generator) expression(class string, depth int) string {
	mixed := class == "number" || class == "time" || class == "exact" // these have a common type
	if mixed && depth > 0 && g.IntN(8) == 0 {
		return "(" + g.fill(anyForms[g.IntN(len(anyForms))], class, depth-1) + ")"
	}
	if unions[class] != "" {
		return g.expression(g.oneOf(unions[class]), depth)
	}
	all := forms[class]
	switch {
	case all == nil || depth == 0 || g.IntN(5) == 0:
		return g.oneOf(leaves[class])
	case g.IntN(6) == 0 && class != "rawjson": // which cannot be compared
		return "(" + g.fill(anyForms[g.IntN(len(anyForms))], class, depth-1) + ")"
	}
	return "(" + g.fill(all[g.IntN(len(all))], g.oneOf(unions["any"]), depth-1) + ")"
}

// fill completes a form. same is the class that <T> stands for.
func (g generator) fill(form, same string, depth int) string {
	form = choicePattern.ReplaceAllStringFunc(form, func(choices string) string { return g.oneOf(strings.Trim(choices, "«»")) })
	return operandPattern.ReplaceAllStringFunc(form, func(operand string) string {
		if operand == "<T>" {
			return g.expression(same, depth)
		}
		return g.expression(strings.Trim(operand, "<>"), depth)
	})
}

// rows returns the texts of a table in which each value of each column occurs, if there are enough rows.
func (g generator) rows(n int) [][]*string {
	all := make([][]*string, n)
	for _, c := range columns {
		for i, row := range g.Perm(n) {
			var text *string
			k := i % (len(c.values) + 1)
			if c.values == nil {
				text = new(strconv.Itoa(row))
			} else if k < len(c.values) {
				text = &c.values[k]
			}
			all[row] = append(all[row], text)
		}
	}
	return all
}
