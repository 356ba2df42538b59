package server

import (
	"fmt"
	"math"
	"regexp"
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

// UnmarshalText parses a Go duration, or whole days such as 365d, between 0 and 100 years. It implements [encoding.TextUnmarshaler].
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

// Size is a byte count flag, such as 65536, 64KiB, 512Mi or 1.5GiB.
type Size int

// units lists the units in which a Size prints, from the largest to the smallest.
var units = []struct {
	suffix string
	factor int
}{{"GiB", 1 << 30}, {"MiB", 1 << 20}, {"KiB", 1 << 10}}

// String formats s in the largest of the units GiB, MiB, KiB and B that gives a whole number, as in 512MiB.
func (s Size) String() string {
	for _, u := range units {
		if f := u.factor; int(s) >= f && int(s)%f == 0 {
			return strconv.Itoa(int(s)/f) + u.suffix
		}
	}
	return strconv.Itoa(int(s)) + "B"
}

// maxSize is the largest accepted Size.
const maxSize = 1 << 40

// sizeText matches a number, the prefix of its unit, and the i that makes that prefix a power of 1024.
var sizeText = regexp.MustCompile(`(?i)^(\d+(?:\.\d+)?) *(?:([KMG])(i?))?B?$`)

// UnmarshalText parses a number of bytes, or a size in KiB, MiB or GiB, of at most 1024GiB. It refuses units such as MB and M, which are
// powers of 1000 in some programs and of 1024 in others. It implements [encoding.TextUnmarshaler].
func (s *Size) UnmarshalText(text []byte) error {
	parts := sizeText.FindStringSubmatch(strings.TrimSpace(string(text)))
	if parts == nil {
		return fmt.Errorf("invalid size %q: use a number with the unit KiB, MiB or GiB, as in 512MiB or 1.5GiB", text)
	}
	number := parts[1]
	prefix := strings.ToUpper(parts[2])
	isBinary := parts[3] != ""

	size, _ := strconv.ParseFloat(number, 64) // infinite if it is too large
	if prefix != "" {
		size = math.Ldexp(size, 10*(1+strings.Index("KMG", prefix)))
	}

	switch {
	case prefix != "" && !isBinary:
		return fmt.Errorf("invalid size %q: that unit can mean a power of 1000 or of 1024; use %s%siB", text, number, prefix)
	case prefix == "" && strings.Contains(number, "."):
		return fmt.Errorf("invalid size %q: a fraction needs a unit, as in %sGiB", text, number)
	case size > min(maxSize, math.MaxInt):
		return fmt.Errorf("invalid size %q: must be at most 1024GiB", text)
	}
	*s = Size(math.Ceil(size)) // a tiny size must not become 0, which often means no limit
	return nil
}

// Percent is a flag such as 2% or 0.5%. Any value but 0 needs the percent sign, because 0.02 could mean either 2% or 0.02%.
type Percent float64

func (p Percent) String() string { return strconv.FormatFloat(float64(p), 'f', -1, 64) + "%" }

// UnmarshalText parses a number with a percent sign, which only 0 may omit. It implements [encoding.TextUnmarshaler].
func (p *Percent) UnmarshalText(text []byte) error {
	digits, hasSign := strings.CutSuffix(string(text), "%")
	n, err := strconv.ParseFloat(digits, 64)
	lacksSign := !hasSign && n != 0
	if err != nil || math.IsNaN(n) || lacksSign {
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

// UnmarshalText parses a non-negative number, or "half" for half of the file descriptor limit. It implements [encoding.TextUnmarshaler].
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

// resolve returns the maximum number of connections: the flag's own number, or for "half", half of the given file descriptor limit but at
// least 1.
func (s ConnLimit) resolve(descriptors uint64) int {
	if s == halfOfDescriptors {
		return int(max(1, min(descriptors/2, math.MaxInt32)))
	}
	return int(s)
}
