// Package released runs the programs of earlier releases with today's node and SDKs, and passes rooms and HTTP requests between their
// parts and today's.
//
// The tests need the tag e2e and a full git clone. Only `make older-releases` builds the releases before the last one.
package released
