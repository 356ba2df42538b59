package server

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

// Duration is a non-negative duration flag. It accepts Go durations and whole days, such as 365d.
type Duration time.Duration

// maxDuration is the largest accepted Duration. It is low enough that adding two durations cannot overflow.
const maxDuration = 100 * 365 * 24 * time.Hour

// Duration converts s to a time.Duration.
func (s Duration) Duration() time.Duration { return time.Duration(s) }

// String formats s in days, such as 365d, if s is a whole number of days and at least 48h. Otherwise it formats s like a
// time.Duration.
func (s Duration) String() string {
	const day = 24 * time.Hour
	if d := time.Duration(s); d >= 2*day && d%day == 0 {
		return strconv.FormatInt(int64(d/day), 10) + "d"
	}
	return time.Duration(s).String()
}

// UnmarshalText implements [encoding.TextUnmarshaler].
func (s *Duration) UnmarshalText(text []byte) error {
	value := string(text)
	d, err := time.ParseDuration(value)
	if days, ok := strings.CutSuffix(value, "d"); ok {
		var n uint64
		n, err = strconv.ParseUint(days, 10, 16)
		d = time.Duration(n) * 24 * time.Hour
	}
	if err != nil {
		return fmt.Errorf("invalid duration %q: use a value such as 500ms, 30s, 24h or 365d", value)
	}
	if d < 0 || d > maxDuration {
		return fmt.Errorf("invalid duration %q: must be between 0 and 100 years", value)
	}
	*s = Duration(d)
	return nil
}

// Size is a byte count flag, such as 65536, 64KiB or 1MiB.
type Size int

// units lists longer suffixes first, so that KiB matches before B.
var units = []struct {
	suffix string
	factor int
}{{"KiB", 1 << 10}, {"MiB", 1 << 20}, {"GiB", 1 << 30}, {"B", 1}, {"", 1}}

// String formats s in the largest unit that gives a whole number.
func (s Size) String() string {
	for _, u := range []int{2, 1, 0} {
		if f := units[u].factor; int(s) >= f && int(s)%f == 0 {
			return strconv.Itoa(int(s)/f) + units[u].suffix
		}
	}
	return strconv.Itoa(int(s)) + "B"
}

// UnmarshalText implements [encoding.TextUnmarshaler].
func (s *Size) UnmarshalText(text []byte) error {
	value := string(text)
	for _, u := range units {
		digits, ok := strings.CutSuffix(value, u.suffix)
		if !ok {
			continue
		}
		n, err := strconv.ParseUint(digits, 10, 31)
		if err != nil {
			return fmt.Errorf("invalid size %q: use a value such as 65536, 64KiB or 1MiB", value)
		}
		if n > uint64(1<<40/u.factor) {
			return fmt.Errorf("invalid size %q: must be at most 1024GiB", value)
		}
		*s = Size(int(n) * u.factor)
		return nil
	}
	return nil
}

// Percent is a flag such as 2% or 0.5%. Any value but 0 needs its sign, because 0.02 could mean either 2% or 0.02%.
type Percent float64

func (p Percent) String() string { return strconv.FormatFloat(float64(p), 'f', -1, 64) + "%" }

// UnmarshalText implements [encoding.TextUnmarshaler].
func (p *Percent) UnmarshalText(text []byte) error {
	digits, hasSign := strings.CutSuffix(string(text), "%")
	n, err := strconv.ParseFloat(digits, 64)
	if err != nil || math.IsNaN(n) || !hasSign && n != 0 {
		return fmt.Errorf("invalid percentage %q: use a number with a percent sign, such as 2%% or 0.5%%", text)
	}
	*p = Percent(n)
	return nil
}

// ConnLimit is a connection limit flag: a number, or "half" for half of the file descriptor limit.
type ConnLimit int

const halfOfDescriptors ConnLimit = -1

func (s ConnLimit) String() string {
	if s == halfOfDescriptors {
		return "half"
	}
	return strconv.Itoa(int(s))
}

// UnmarshalText implements [encoding.TextUnmarshaler].
func (s *ConnLimit) UnmarshalText(text []byte) error {
	if string(text) == "half" {
		*s = halfOfDescriptors
		return nil
	}
	n, err := strconv.ParseUint(string(text), 10, 31)
	if err != nil {
		return fmt.Errorf("invalid connection limit %q: use a number, 0 for no limit, or 'half' for half the file descriptor limit", text)
	}
	*s = ConnLimit(n)
	return nil
}

// resolve returns the maximum number of connections, given the process's file descriptor limit.
func (s ConnLimit) resolve(descriptors uint64) int {
	if s == halfOfDescriptors {
		return int(max(1, min(descriptors/2, math.MaxInt32)))
	}
	return int(s)
}
