package main

import (
	"sync/atomic"
	"time"
)

// The defaults of kube-controller-manager and kube-scheduler.
const (
	electionLeaseDuration = 15 * time.Second
	electionRenewDeadline = 10 * time.Second
	electionRetryPeriod   = 2 * time.Second
)

// Two candidates compete for a Lease object, like those of client-go's leaderelection.
type election struct {
	changes atomic.Int64 // how often a leader missed its deadline, on which a real controller exits
}

func startElection(api *apiClient) *election {
	e := &election{}
	object := api.mustCreate("kube-system", "controller")
	go e.campaign("first", object)
	go e.campaign("second", object)
	return e
}

func (e *election) campaign(name string, known lease) {
	api := newAPIClient(electionRenewDeadline / 2)
	var deadline *time.Timer
	for changed := time.Now(); ; time.Sleep(electionRetryPeriod) {
		stored, err := api.get(known)
		if err != nil {
			continue
		}
		if stored.Metadata.Version != known.Metadata.Version {
			known, changed = stored, time.Now()
		}
		if stored.Spec.Holder != "" && stored.Spec.Holder != name && time.Since(changed) < electionLeaseDuration {
			continue
		}
		stored.Spec.Holder = name
		stored.Spec.Count++
		if _, err := api.update(stored); err != nil {
			continue
		}
		if deadline != nil {
			deadline.Stop()
		}
		// The deadline counts from the start of the next renewal.
		deadline = time.AfterFunc(electionRetryPeriod+electionRenewDeadline, func() { e.changes.Add(1) })
	}
}
