package algebra

// Construct is a part of a query as the user has written it. One construct can take several operators, and the planner
// adds further ones, so a message names the construct and never the operator.
type Construct struct {
	Kind ConstructKind
	Text string // names it in a message, such as "lag()" or "SELECT DISTINCT"
	At   int    // its offset in the file
}

// ConstructKind is the kind of a Construct.
type ConstructKind uint8

// The kinds of constructs.
const (
	UnknownConstruct ConstructKind = iota
	GroupBy
	GroupingSets   // GROUP BY with several sets
	TotalAggregate // an aggregate function or HAVING without GROUP BY
	SelectDistinct
	DistinctOn
	LimitClause
	SetOperation // any but UNION ALL
	WindowFunction
	RankFunction // row_number, rank or dense_rank
	SessionStart
	FromJoin  // a JOIN or a comma in FROM
	Subquery  // in an expression
	Constants // rows that come from no table
	KeyOfSink // the steps that add or check the key of a sink
)
