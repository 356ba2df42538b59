// Package claims reads and writes the files with which a backend shows that its cluster uses a store. docs/internals/design/store.md
// explains the rules, which sdk/js/backend/store/claims.js shares. The package has no goroutines.
package claims

import (
	"context"
	"errors"
	"io/fs"
	"regexp"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/sdk/store"
)

const (
	// RespondInterval is how often a backend looks for a probe.
	RespondInterval = time.Second
	// ProbeTime is how long Probe waits for a response.
	ProbeTime = 10 * time.Second

	probeStep = 100 * time.Millisecond
	folder    = "store"
	// detached is the response of a holder that has lost its cluster.
	detached = "detached\n"
)

var claimPattern = regexp.MustCompile(`^claim-([0-9a-f]{32})-([0-9a-f]{16})$`)

// Claim names a backend that uses a store. Both IDs are hexadecimal.
type Claim struct {
	Cluster string // the incarnation of its cluster
	Backend string // random
}

// ShortCluster returns the cluster's incarnation as 'trunkline status' prints it.
func (c Claim) ShortCluster() string { return c.Cluster[:12] }

func (c Claim) claimFile() string { return "claim-" + c.Cluster + "-" + c.Backend }
func (c Claim) aliveFile() string { return "alive-" + c.Cluster + "-" + c.Backend }

// List returns a store's claims.
func List(ctx context.Context, bucket store.Bucket) (found []Claim, err error) {
	files, err := bucket.List(ctx, folder)
	for _, file := range files {
		if m := claimPattern.FindStringSubmatch(file); m != nil {
			found = append(found, Claim{m[1], m[2]})
		}
	}
	return found, err
}

// Write writes the claim for this process, which also responds to a probe.
func (c Claim) Write(ctx context.Context, bucket store.Bucket, isDetached bool) error {
	if err := ignore(fs.ErrExist, bucket.Create(ctx, folder, c.claimFile(), thisProcess().encode())); err != nil {
		return err
	}
	response := "alive\n"
	if isDetached {
		response = detached
	}
	return ignore(fs.ErrExist, bucket.Create(ctx, folder, c.aliveFile(), []byte(response)))
}

// IsProbed reports whether the claim must be written again. It returns false if the store fails.
func (c Claim) IsProbed(ctx context.Context, bucket store.Bucket) bool {
	_, err := bucket.Read(ctx, folder, c.aliveFile())
	return errors.Is(err, fs.ErrNotExist)
}

// Remove deletes the claim's files, in an order that lets its holder notice the removal even if it has just responded.
func (c Claim) Remove(ctx context.Context, bucket store.Bucket) error {
	if err := ignore(fs.ErrNotExist, bucket.Delete(ctx, folder, c.claimFile())); err != nil {
		return err
	}
	return c.ask(ctx, bucket)
}

func (c Claim) ask(ctx context.Context, bucket store.Bucket) error {
	return ignore(fs.ErrNotExist, bucket.Delete(ctx, folder, c.aliveFile()))
}

// Held is a claim with the host name of its holder.
type Held struct {
	Claim
	Host string
}

// Outcome is the result of Probe.
type Outcome struct {
	Live         *Held  // the first holder that has responded, or nil
	IsDetached   bool   // that holder has lost its cluster
	Unresponsive []Held // if none has: those that have not provably stopped
}

// Probe asks the holders of some claims for a sign of life. If none responds, it removes the claims.
func Probe(ctx context.Context, bucket store.Bucket, claims []Claim) (Outcome, error) {
	var waiting []Held
	for _, c := range claims {
		data, err := bucket.Read(ctx, folder, c.claimFile())
		if ignore(fs.ErrNotExist, err) != nil {
			return Outcome{}, err
		}
		if h := decodeHolder(data); !h.hasExited() {
			waiting = append(waiting, Held{c, h.Host[:min(len(h.Host), 255)]})
			if err := c.ask(ctx, bucket); err != nil {
				return Outcome{}, err
			}
		}
	}

	outcome, err := awaitResponse(ctx, bucket, waiting)
	if err != nil || outcome.Live != nil {
		return outcome, err
	}
	for _, c := range claims {
		if err := c.Remove(ctx, bucket); err != nil {
			return Outcome{}, err
		}
	}
	return outcome, nil
}

// awaitResponse counts steps, so that a pause of this process does not use up the time. A slow listing counts as several, within limits.
func awaitResponse(ctx context.Context, bucket store.Bucket, waiting []Held) (Outcome, error) {
	for waited := time.Duration(0); len(waiting) > 0 && waited < ProbeTime; {
		start := time.Now()
		if !chans.Sleep(ctx, probeStep) {
			return Outcome{}, ctx.Err()
		}
		files, err := bucket.List(ctx, folder)
		if err != nil {
			return Outcome{}, err
		}

		if i := slices.IndexFunc(waiting, func(h Held) bool { return slices.Contains(files, h.aliveFile()) }); i >= 0 {
			response, err := bucket.Read(ctx, folder, waiting[i].aliveFile())
			if errors.Is(err, fs.ErrNotExist) { // another prober has deleted it again
				waited = 0
				continue
			} else if err != nil {
				return Outcome{}, err
			}
			return Outcome{Live: &waiting[i], IsDetached: string(response) == detached}, nil
		}
		waiting = slices.DeleteFunc(waiting, func(h Held) bool { return !slices.Contains(files, h.claimFile()) })
		waited += min(time.Since(start), ProbeTime/10)
	}
	return Outcome{Unresponsive: waiting}, nil
}

func ignore(expected, err error) error {
	if errors.Is(err, expected) {
		return nil
	}
	return err
}
