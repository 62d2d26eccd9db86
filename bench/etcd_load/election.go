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

type candidate struct {
	api     *apiClient
	name    string
	known   lease
	changed time.Time // when it first saw that version
}

func (c *candidate) observe(stored lease, err error) bool {
	if err == nil && stored.Metadata.Version != c.known.Metadata.Version {
		c.known, c.changed = stored, time.Now()
	}
	return err == nil
}

func (c *candidate) claim() bool {
	next := c.known
	next.Spec.Holder = c.name
	next.Spec.Count++
	return c.observe(c.api.update(next))
}

// The leader reads the object only if its update fails.
func (c *candidate) acquireOrRenew() bool {
	if c.known.Spec.Holder == c.name && c.claim() {
		return true
	}
	if !c.observe(c.api.get(c.known)) {
		return false
	}
	holder := c.known.Spec.Holder
	return (holder == "" || holder == c.name || time.Since(c.changed) >= electionLeaseDuration) && c.claim()
}

func (e *election) campaign(name string, object lease) {
	c := candidate{newAPIClient(electionRenewDeadline / 2), name, object, time.Now()}
	var deadline *time.Timer
	for ; ; time.Sleep(electionRetryPeriod) {
		if !c.acquireOrRenew() {
			continue
		}
		if deadline != nil {
			deadline.Stop()
		}
		// The deadline counts from the start of the next renewal.
		deadline = time.AfterFunc(electionRetryPeriod+electionRenewDeadline, func() { e.changes.Add(1) })
	}
}
