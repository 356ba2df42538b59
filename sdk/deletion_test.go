package sdk

import (
	"testing"
)

func TestSetAlarmFailsAfterDelete(t *testing.T) {
	alarmTest(t, BackendConfig{}, func(f *alarmFixture) {
		f.started("a 1h")("delete 2h")
		f.awaitLine(t, "2h: "+ErrGone.Error())
	})
}

// Rule 37.1: A deletion closes the room's sessions, and precedes its response.
func TestResponseLeavesAfterTheDeletion(t *testing.T) {
	for _, path := range []string{"/", "/detach"} {
		alarmTest(t, BackendConfig{}, func(f *alarmFixture) {
			f.send(post("/", "a")).expect("200")
			f.until(sec, `load ""`, `commit "a" none`)
			f.failing.Store(true)
			resp := f.send(post(path, "delete"))
			if f.until(2500 * msec); len(resp.messages) > 0 {
				t.Errorf("%s: the response has left before the deletion", path)
			}
			f.failing.Store(false)
			resp.expect("200")
			f.until(10*sec, "deleted", "released")
		})
	}
}

func TestLoadCanDeleteItsRoom(t *testing.T) {
	alarmTest(t, BackendConfig{}, func(f *alarmFixture) {
		f.started("a release")
		f.onLoad = func(r *Room) { f.obey(r, "delete") }
		f.epoch++
		f.join()
		f.until(2*sec, `load "a"`, "deleted", "refused 2 2 4000 Room deleted")
	})
}
