package health

import (
	"net/http"
	"net/http/pprof"
	"runtime"
	"sync/atomic"
	"time"
)

func sampleLocks(on bool) {
	if on {
		runtime.SetMutexProfileFraction(1)
	} else {
		runtime.SetMutexProfileFraction(0)
	}
}

func sampleBlocking(on bool) {
	if on {
		runtime.SetBlockProfileRate(int(100 * time.Microsecond))
	} else {
		runtime.SetBlockProfileRate(0)
	}
}

// contentionProfile serves a profile that Go records only on demand, because recording slows every wait. It records for
// the seconds that a request names.
func contentionProfile(name string, sample func(on bool)) http.HandlerFunc {
	var taken atomic.Bool
	return func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("seconds") != "" {
			if !taken.CompareAndSwap(false, true) {
				WriteReason(w, http.StatusConflict, "another "+name+" profile is being taken")
				return
			}
			defer taken.Store(false)
			sample(true)
			defer sample(false)
		}
		pprof.Handler(name).ServeHTTP(w, r)
	}
}
