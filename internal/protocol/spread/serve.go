package spread

import (
	"bytes"
	"encoding/json"
	"fmt"
)

// Each request and response between peers is one line of JSON, followed by the records that it carries, if any.

const (
	verbPush    = "push"    // Seen has the position that the data follows
	verbCompare = "compare" // Seen is the caller's vector
	verbPull    = "pull"    // Seen is the caller's vector
)

type request struct {
	Topic string `json:"topic"`
	Verb  string `json:"verb"`
	Start uint64 `json:"start"` // of the caller
	Seen  Vector `json:"seen"`
}

type response struct {
	Unwanted bool   `json:"unwanted,omitzero"` // the node does not have the topic
	Gap      bool   `json:"gap,omitzero"`      // the node has dropped the push, and will pull instead
	Ahead    Vector `json:"ahead,omitempty"`   // the entries in which the node is ahead of the caller
	More     bool   `json:"more,omitzero"`
}

func encode(head any, data []byte) []byte {
	line, _ := json.Marshal(head) // cannot fail for strings and numbers
	return append(append(line, '\n'), data...)
}

func decode(message []byte, head any) (data []byte, err error) {
	line, data, _ := bytes.Cut(message, []byte("\n"))
	if err := json.Unmarshal(line, head); err != nil {
		return nil, fmt.Errorf("decode replication message: %w", err)
	}
	return data, nil
}

// Serve answers a peer's request to compare sequence numbers, to pull this node's records, or to store the records that it pushes. If a
// push leaves a gap, Serve drops it and starts a pull. It returns the encoded response, which says so if this node lacks the topic. It
// fails if this node does not know the peer's current start yet, for an invalid request, and if the log fails.
func (n *Node) Serve(peer string, message []byte) ([]byte, error) {
	var req request
	data, err := decode(message, &req)
	if err != nil {
		return nil, err
	}

	n.mu.Lock()
	var e *exchange
	t := n.topics[req.Topic]
	if t != nil {
		e = t.exchanges[peer]
	}
	n.mu.Unlock()

	switch {
	case t == nil:
		return encode(response{Unwanted: true}, nil), nil
	case e == nil || e.peer.Start != req.Start: // the peer would miss the records between its pull and the first push
		return nil, fmt.Errorf("replicate %s: this start of node %s is not known yet", t.name, peer)
	}

	resp, data, err := e.serve(req, data)
	if err != nil {
		return nil, fmt.Errorf("replicate %s: %w", t.name, err)
	}
	return encode(resp, data), nil
}

func (e *exchange) serve(req request, data []byte) (response, []byte, error) {
	t := e.topic
	switch req.Verb {
	case verbCompare:
		own, err := t.log.Vector()
		return response{Ahead: own.beyond(req.Seen)}, nil, err
	case verbPull:
		page, err := t.log.Read(req.Seen, true)
		if err == nil {
			e.advance(page.Last) // the peer repeats a pull that fails
		}
		return response{More: page.More}, page.Data, err
	case verbPush:
		for origin, after := range req.Seen {
			if t.log.Seen(origin) < after {
				t.node.mu.Lock()
				defer t.node.mu.Unlock()
				e.startPull()
				return response{Gap: true}, nil, nil
			}
		}
		return response{}, nil, t.log.Write(e.peer.Name, data)
	}
	return response{}, nil, fmt.Errorf("unknown verb %.32q", req.Verb)
}
