package store

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"math"
	"slices"
	"strings"
	"sync"
)

// These SQL statements run a batch of reads and listings, or of creates and deletes, whose list is JSON in $2. A row of the result has a
// call's number as an int32, and then one of its values. sdk/js/backend/store/postgres-calls.js has similar statements, and
// docs/internals/design/store.md explains them.
const (
	// callsSQL turns the JSON list of calls into rows. It adds the store's prefix as a column, so that the planner looks up whole keys and
	// never scans a prefix.
	callsSQL = `SELECT $1::text AS prefix, * FROM json_to_recordset($2::text::json)
		AS c (number int, op text, folder text, name text, other text, start int, size int)`
	// lookupsSQL runs reads and listings. For a file of more than $3 bytes, it returns only the negated number of the call.
	lookupsSQL = `WITH "Calls" AS (` + callsSQL + `)
		SELECT CASE WHEN octet_length(f.data) > $3::int THEN int4send(-c.number) ELSE int4send(c.number) || f.data END AS answer
		FROM "Calls" c JOIN {table} f USING (prefix, folder, name) WHERE c.op = 'read'
		UNION ALL SELECT int4send(c.number) || convert_to(f.name, 'UTF8')
		FROM "Calls" c JOIN {table} f USING (prefix, folder) WHERE c.op = 'list'` + onPrimarySQL
	// writesSQL runs creates and deletes. $3 is an optional lock timeout, and $4 has the content of all new files. The result has a row for
	// each new file. Without any lock timeout, a statement that its client has abandoned could hold a connection forever. The order prevents
	// deadlocks.
	writesSQL = `WITH "Calls" AS (` + callsSQL + `
			WHERE set_config('lock_timeout', coalesce(nullif($3::text, ''), nullif(current_setting('lock_timeout'), '0'), '10s'), true) <> ''
			AND ` + showWarningsSQL + ` <> ''
			ORDER BY folder COLLATE "C", name COLLATE "C"),
		"Deleted" AS (DELETE FROM {table} f USING "Calls" c WHERE c.op = 'delete' AND (f.prefix, f.folder, f.name) = (c.prefix, c.folder, c.name))
		INSERT INTO {table} AS created (prefix, folder, name, data)
		SELECT prefix, folder, name, substring($4::bytea FROM start + 1 FOR size) FROM "Calls" WHERE op = 'create'
		ON CONFLICT (prefix, folder, name) DO NOTHING
		RETURNING (SELECT int4send(c.number) || coalesce({peek}, '') FROM "Calls" c WHERE (c.folder, c.name) = (created.folder, created.name)) AS answer`
	// peekSQL is the subquery with which a create also reads a second file, if that file still exists. It runs after the insert, but
	// in the snapshot from the statement's start, so it checks the column xmax to notice a deletion since then.
	peekSQL = `(SELECT f.data FROM {table} f WHERE (f.prefix, f.folder, f.name) = (created.prefix, created.folder, c.other) AND f.xmax = '0')`
)

const (
	opCreate, opDelete, opRead, opList = "create", "delete", "read", "list"
	// sharedLockTimeout is how long one call's locked row can hold up the other calls of its statement.
	sharedLockTimeout = "500ms"
)

var (
	writesWithPeekSQL    = strings.Replace(writesSQL, "{peek}", peekSQL, 1)
	writesWithoutPeekSQL = strings.Replace(writesSQL, "{peek}", "NULL::bytea", 1)

	// withoutXmax is the set of Postgres buckets whose table, such as a view, does not show the column xmax. Their creates read no second
	// file.
	withoutXmax sync.Map
	// xmaxRefusals are the SQL error codes after which a write is repeated without reading the column xmax: an unknown column, an
	// unsupported feature and a missing privilege.
	xmaxRefusals = []string{"42703", "0A000", "42501"}

	errBadAnswer = errors.New("the database has answered a call that was not made; check its driver and proxy")
)

// call describes one Create, Read, List or Delete of a Postgres bucket, so that several can share a statement.
type call struct {
	op, folder, name string
	data             []byte // of a new file
	other            string // the file at which a create peeks, or empty
}

func (c call) writes() bool { return c.op == opCreate || c.op == opDelete }

// answer holds the values or the error that the database has returned for one call.
type answer struct {
	values   [][]byte // the names of a listing, the file of a read, or what a successful create has peeked at
	tooLarge bool     // a read must be repeated in a statement of its own
	err      error
}

// execute runs calls in one SQL statement, and sorts the result's rows into one answer for each call, in the calls' order. The calls must
// either all be reads and listings, or all be creates and deletes of different files.
func (p Postgres) execute(ctx context.Context, calls []call) ([]answer, error) {
	run := p.lookUp
	if calls[0].writes() {
		run = p.write
	}
	rows, err := run(ctx, calls)
	if err != nil {
		return nil, err
	}

	answers := make([]answer, len(calls))
	for _, row := range rows {
		// Each row begins with the number of its call, counted from 1. The number is negated if a file is too large for a shared statement.
		var number int
		if len(row) >= 4 {
			number = int(int32(binary.BigEndian.Uint32(row)))
		}
		i := max(number, -number) - 1
		if i < 0 || i >= len(calls) {
			return nil, errBadAnswer
		}
		answers[i].values = append(answers[i].values, row[4:])
		answers[i].tooLarge = number < 0
	}
	return answers, nil
}

func (p Postgres) lookUp(ctx context.Context, calls []call) ([][]byte, error) {
	maxFile := math.MaxInt32
	if len(calls) > 1 {
		maxFile = maxBatchBytes / len(calls)
	}
	list, _ := encodeCalls(calls)
	return p.queryNow(ctx, lookupsSQL, p.Prefix, list, maxFile)
}

func (p Postgres) write(ctx context.Context, calls []call) ([][]byte, error) {
	lockTimeout := ""
	if len(calls) > 1 {
		lockTimeout = sharedLockTimeout
	}
	list, data := encodeCalls(calls)

	if _, known := withoutXmax.Load(p); !known {
		rows, err := p.queryNow(ctx, writesWithPeekSQL, p.Prefix, list, lockTimeout, data)
		if !slices.Contains(xmaxRefusals, sqlState(err)) {
			return rows, err
		}
	}

	rows, err := p.queryNow(ctx, writesWithoutPeekSQL, p.Prefix, list, lockTimeout, data)
	if err == nil {
		withoutXmax.Store(p, true)
	}
	return rows, err
}

// encodeCalls returns the calls as JSON, and the joined contents of their new files. It uses no SQL arrays, because each driver has its
// own types for them.
func encodeCalls(calls []call) (list string, data []byte) {
	type encoded struct {
		Number int    `json:"number"`
		Op     string `json:"op"`
		Folder string `json:"folder"`
		Name   string `json:"name"`
		Other  string `json:"other,omitempty"`
		Start  int    `json:"start"`
		Size   int    `json:"size"`
	}

	all := make([]encoded, len(calls))
	data = []byte{} // drivers send nil as NULL
	for i, c := range calls {
		all[i] = encoded{i + 1, c.op, c.folder, c.name, c.other, len(data), len(c.data)}
		data = append(data, c.data...)
	}
	text, _ := json.Marshal(all) // these types cannot fail
	return string(text), data
}
