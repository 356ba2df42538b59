// Package postgres tests the Postgres buckets of both backend SDKs with the drivers pgx and pg, directly and through PgBouncer.
// package.json pins pg, and the servers come from Debian. Each test stops the processes that it starts.
package postgres
