package journal

import (
	"fmt"
	"time"
)

const (
	// limitInterval is the minimum time between two limited lines with the same key.
	limitInterval = 10 * time.Second
	// limitKeysMax limits the stored keys. Above it, new keys share one entry.
	limitKeysMax = 256
	// limitKeyRest is the key of that entry.
	limitKeyRest = "\x00rest"
	// limitSubjectsMax limits the subjects of a key that have their own lines in an interval, so
	// that forged addresses cannot fill a disk.
	limitSubjectsMax = 64
)

// limit is the state of one key.
type limit struct {
	subjects map[string]*window // at most limitSubjectsMax
	swept    time.Time          // last removal of subjects whose interval has ended
	rest     window             // of all further subjects
	all      window             // of all subjects together; see PrintfLimitedAbove
	noted    time.Time          // of the last line which says that lines are suppressed
}

// window is the latest interval with lines about one subject.
type window struct {
	last       time.Time // start of the interval
	offered    int
	allowed    int
	suppressed uint64 // since the last line
}

// PrintfLimited adds a line unless one with the same key was added less than 10 seconds ago. The
// next line of the key contains the number of suppressed ones. Keys are constants of the program.
func (j *Journal) PrintfLimited(key string, level Level, component, format string, args ...any) {
	j.limited(0, 1, key, "", level, component, format, args...)
}

// PrintfLimitedFor is like PrintfLimited, but limits the lines about each subject separately. The
// subject is the peer, member or error that the line names. If more than 64 subjects have lines
// within 10 seconds, the others share a limit.
func (j *Journal) PrintfLimitedFor(subject, key string, level Level, component, format string, args ...any) {
	j.limited(0, 1, key, subject, level, component, format, args...)
}

// PrintfLimitedN is like PrintfLimited, but allows n lines in 10 seconds. If there are more, it
// allows only one line in each of the following intervals until the rate falls again, so that a
// long burst does not fill the log.
func (j *Journal) PrintfLimitedN(n int, key string, level Level, component, format string, args ...any) {
	j.limited(0, n, key, "", level, component, format, args...)
}

// PrintfLimitedAbove adds each line that PrintfLimitedN would add, and each that PrintfLimitedFor
// would. A flood of lines about one subject therefore does not hide those about another. It adds
// the other lines at the level Debug, and says so in each interval, naming the key.
func (j *Journal) PrintfLimitedAbove(n int, subject, key string, level Level, component, format string, args ...any) {
	j.limited(n, 1, key, subject, level, component, format, args...)
}

// limited adds a line if it is among the first nAll of its key, or the first n of its subject.
func (j *Journal) limited(nAll, n int, key, subject string, level Level, component, format string, args ...any) {
	if j == nil {
		return
	}
	now := j.now()
	j.mu.Lock()
	defer j.mu.Unlock()
	l, line := j.limit(key), Line{At: now, Level: level, Component: component}
	w := l.window(now, subject)
	fitsKey, fitsSubject := l.all.admit(now, nAll), w.admit(now, n)
	if !fitsKey && !fitsSubject {
		w.suppressed++
		if nAll == 0 {
			return
		}
		// Above limitSubjectsMax, a subject may get no line at all, and its count may never appear.
		if now.Sub(l.noted) >= limitInterval {
			l.noted = now
			j.add(line, "", "Not logging every %s, because there were more than %d in %v", key, nAll, limitInterval)
		}
		line.Level = min(level, Debug)
		j.add(line, "", format, args...)
		return
	}
	j.add(line, suppressed(w.suppressed), format, args...)
	w.suppressed = 0
}

// admit counts a line, and reports whether it is within the limit of n lines in an interval.
func (w *window) admit(now time.Time, n int) bool {
	if w.over(now) {
		w.allowed = n
		if w.offered > n && now.Sub(w.last) < 2*limitInterval {
			w.allowed = min(n, 1)
		}
		w.last, w.offered = now, 0
	}
	w.offered++
	return w.offered <= w.allowed
}

// suppressed returns the end of a line after n similar ones that were not logged.
func suppressed(n uint64) string {
	switch n {
	case 0:
		return ""
	case 1:
		return " (1 similar line suppressed)"
	}
	return fmt.Sprintf(" (%d similar lines suppressed)", n)
}

// limit returns the entry of key, or of the shared key when there are too many.
func (j *Journal) limit(key string) *limit {
	l := j.limits[key]
	if l == nil && len(j.limits) >= limitKeysMax {
		key = limitKeyRest
		l = j.limits[key]
	}
	if l == nil {
		l = &limit{subjects: make(map[string]*window)}
		j.limits[key] = l
	}
	return l
}

// window returns the entry of subject, or the one for all others when there are too many.
func (l *limit) window(now time.Time, subject string) *window {
	if w := l.subjects[subject]; w != nil {
		return w
	}
	if len(l.subjects) >= limitSubjectsMax && now.Sub(l.swept) >= limitInterval/10 {
		l.sweep(now)
	}
	if len(l.subjects) >= limitSubjectsMax {
		return &l.rest
	}
	w := new(window)
	l.subjects[subject] = w
	return w
}

// sweep removes subjects without a line in the latest interval. Their suppressed lines count for
// the rest.
func (l *limit) sweep(now time.Time) {
	l.swept = now
	for subject, w := range l.subjects {
		if w.over(now) {
			l.rest.suppressed += w.suppressed
			delete(l.subjects, subject)
		}
	}
}

// over reports whether the interval has ended.
func (w *window) over(now time.Time) bool { return w.last.IsZero() || now.Sub(w.last) >= limitInterval }
