package overload

import "time"

const (
	// slightShare is the fraction of one core, or of a lower CPU quota, below which the node's own work cannot be the cause of its
	// delays. Refusing clients would then help nobody.
	slightShare = 0.1
	// usageSamples is the number of recent samples over which the process's use of the processors is compared with slightShare.
	usageSamples = 20
)

// usage keeps the last usageSamples readings of the process's processor time, to tell whether it uses little. Without a Quota, or on a
// system that does not measure that time, isSlight is false.
type usage struct {
	quota   *Quota // only for its functions, which need no lock
	samples []usageSample
}

type usageSample struct {
	at   time.Time
	used time.Duration
}

func (u *usage) sample(now time.Time) {
	if u.quota == nil {
		return
	}
	if len(u.samples) == usageSamples {
		u.samples = append(u.samples[:0], u.samples[1:]...)
	}
	u.samples = append(u.samples, usageSample{now, u.quota.used()})
}

// isSlight reports whether, during the last samples, the process has used less than slightShare of one core, or of its CPU quota if that is
// lower. It returns false if there are no measurements.
func (u *usage) isSlight() bool {
	if len(u.samples) == 0 {
		return false
	}

	first, last := u.samples[0], u.samples[len(u.samples)-1]
	used := float64(last.used - first.used)
	slight := slightShare * float64(last.at.Sub(first.at))
	if last.used == 0 || used >= slight {
		return false
	}

	cores := u.quota.read()
	return cores == 0 || used < slight*cores
}
