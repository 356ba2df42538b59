// Package posts has the state of posts that a room commits with its content: the [Outbox] of a room that sends, and the [Senders] of a room
// that receives. Together they let a target handle each post once. docs/internals/design/posts.md has the rules.
//
// The package does no I/O, and starts no goroutines. Its types are not safe for concurrent use.
package posts
