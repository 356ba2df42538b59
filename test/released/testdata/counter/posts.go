package main

import (
	"log"
	"net/http"

	"github.com/trunkline-edge/trunkline/sdk"
)

// init adds what the SDK of 40b94997 lacks. A request with a query posts to the room of that name, and a DELETE deletes its own room.
func init() {
	handlers.Post = func(r *sdk.Room, post sdk.Post) error {
		counts(r)["post from "+post.From]++
		return nil
	}
	handlers.Request = func(r *sdk.Room, w http.ResponseWriter, req *http.Request, caller sdk.Caller) {
		var err error
		if req.URL.RawQuery != "" {
			err = r.Post(req.URL.RawQuery, []byte("hello"))
		}
		if err == nil && req.Method == http.MethodDelete {
			err = r.Delete()
		}
		if err != nil {
			log.Fatal(err)
		}
		request(r, w, req, caller)
	}
}
