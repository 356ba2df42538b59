package netsim

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

const oneWay = 50 * time.Millisecond

// connect returns both ends of a connection across a last mile with the given path.
func connect(t *testing.T, p Path) (network *LastMile, server *Conn, client net.Conn) {
	network = new(LastMile)
	network.SetPath(p)
	client, accepted := net.Pipe()
	server = network.Wrap(accepted)
	t.Cleanup(func() {
		_ = server.Close()
		_ = client.Close()
		time.Sleep(time.Minute) // for the data in flight
	})
	return network, server, client
}

func timeEcho(t *testing.T, client net.Conn) time.Duration {
	t.Helper()
	synctest.Wait()
	start := time.Now()
	_, _ = client.Write([]byte("x"))
	if _, err := client.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	return time.Since(start)
}

func TestAnOpenConnectionFollowsTheLastMile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network, server, client := connect(t, Path{})
		go io.Copy(server, server)
		if took := timeEcho(t, client); took != 0 || server.IsActive() {
			t.Errorf("a perfect network took %v; active: %v", took, server.IsActive())
		}
		for _, delay := range []time.Duration{oneWay, 3 * oneWay, 0, oneWay} {
			synctest.Wait()
			network.SetPath(Path{Delay: delay})
			if took := timeEcho(t, client); took != 2*delay || server.RoundTrip() != took {
				t.Errorf("with %v each way, an echo took %v, and RoundTrip is %v", delay, took, server.RoundTrip())
			}
		}
		server.Exempt()
		if took := timeEcho(t, client); took != 0 {
			t.Errorf("an exempt connection took %v", took)
		}
	})
}

func TestJitterAndLossDelayAStream(t *testing.T) {
	for name, tc := range map[string]struct {
		path     Path
		from, to time.Duration
	}{
		"jitter": {Path{Delay: oneWay, Jitter: 10 * time.Millisecond}, 2 * oneWay, 2*oneWay + 20*time.Millisecond},
		"loss":   {Path{Delay: oneWay, Loss: 0.5}, 2 * oneWay, 2*oneWay + 2*minResendDelay},
	} {
		synctest.Test(t, func(t *testing.T) {
			_, server, client := connect(t, tc.path)
			go io.Copy(server, server)
			var took []time.Duration
			for range 500 {
				took = append(took, timeEcho(t, client))
			}
			low, high := slices.Min(took), slices.Max(took)
			if low < tc.from || high > tc.to || high-low < (tc.to-tc.from)/2 {
				t.Errorf("%s: echoes took %v to %v, want %v to %v", name, low, high, tc.from, tc.to)
			}
		})
	}
}

func TestAStreamKeepsItsOrderAndItsThroughput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := Path{Delay: oneWay, Jitter: oneWay, Loss: 0.2}
		_, server, client := connect(t, path)
		go io.Copy(server, server)
		var sent []byte
		for i := range 4096 {
			sent = append(sent, bytes.Repeat([]byte{byte(i)}, 1000)...)
		}
		start := time.Now()
		for part := range slices.Chunk(sent, 1000) {
			_, _ = client.Write(part)
		}
		got := make([]byte, len(sent))
		if _, err := io.ReadFull(client, got); err != nil || !bytes.Equal(got, sent) {
			t.Errorf("the echo differs (%v)", err)
		}
		if took, limit := time.Since(start), 2*(path.Delay+path.Jitter+minResendDelay); took > limit {
			t.Errorf("the echo took %v, want one round trip of at most %v", took, limit)
		}
	})
}

func TestAnEndThatDoesNotReadBlocksTheOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, server, client := connect(t, Path{Delay: oneWay})
		server.AwaitArrival()
		for name, writer := range map[string]net.Conn{"server": server, "client": client} {
			_ = writer.SetWriteDeadline(time.Now().Add(time.Second))
			n, err := writer.Write(make([]byte, 2*maxInFlight))
			if !errors.Is(err, os.ErrDeadlineExceeded) || n > maxInFlight+1<<20 {
				t.Errorf("the %s wrote %d bytes (%v)", name, n, err)
			}
		}
	})
}

func TestAReadDeadlineOutlastsTheActivation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network, server, client := connect(t, Path{})
		_ = server.SetReadDeadline(time.Now().Add(time.Second))
		network.SetPath(Path{Delay: oneWay})
		if _, err := server.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("Read returned %v", err)
		}
		_ = server.SetReadDeadline(time.Time{})
		_, _ = client.Write([]byte("last words"))
		_ = client.Close()
		if got, err := io.ReadAll(server); err != nil || string(got) != "last words" {
			t.Errorf("after the deadline, read %q (%v)", got, err)
		}
	})
}

func TestCloseDeliversTheDataInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, server, client := connect(t, Path{Delay: oneWay})
		_, _ = server.Write([]byte("goodbye"))
		_ = server.Close()
		if _, err := server.Read(make([]byte, 1)); err == nil {
			t.Error("Read succeeded after Close")
		}
		if got, err := io.ReadAll(client); err != nil || string(got) != "goodbye" {
			t.Errorf("read %q (%v)", got, err)
		}
	})
}

func TestDatagramsAreDelayedOrLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, server, _ := connect(t, Path{Delay: oneWay, Jitter: oneWay, Loss: 0.5})
		const count = 250
		start, arrived := time.Now(), make(chan byte, count)
		send := server.DelayDatagrams(func(datagram []byte) {
			if took := time.Since(start); took < oneWay || took > 2*oneWay {
				t.Errorf("a datagram took %v", took)
			}
			arrived <- datagram[0]
		})
		reused := []byte{0}
		for i := range count {
			reused[0] = byte(i)
			send(reused)
		}
		time.Sleep(time.Second)
		var got []byte
		for len(arrived) > 0 {
			got = append(got, <-arrived)
		}
		if !slices.IsSorted(got) || len(slices.Compact(got)) < count/4 || len(got) > count*3/4 {
			t.Errorf("%d of %d arrived: %v", len(got), count, got)
		}
	})
}
