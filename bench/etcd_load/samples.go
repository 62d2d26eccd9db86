package main

import (
	"log"
	"math"
	"sort"
	"sync"
	"time"
)

// The latencies of one kind of request, for any number of goroutines.
type samples struct {
	mutex     sync.Mutex
	latencies []time.Duration
	failed    int
}

func (s *samples) record(since time.Time, err error) {
	latency := time.Since(since)
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if err == nil {
		s.latencies = append(s.latencies, latency)
	} else if s.failed++; s.failed == 1 {
		log.Print("first failure: ", err)
	}
}

func (s *samples) summary() results {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	count := float64(len(s.latencies))
	summary := results{"count": count, "failed": float64(s.failed), "p50_ms": 0, "p99_ms": 0}
	if count > 0 {
		sort.Slice(s.latencies, func(i, j int) bool { return s.latencies[i] < s.latencies[j] })
		summary["p50_ms"] = 1000 * s.latencies[len(s.latencies)/2].Seconds()
		summary["p99_ms"] = 1000 * s.latencies[int(math.Ceil(0.99*count))-1].Seconds()
	}
	return summary
}
