package main

import (
	"encoding/json"
	"log"
	"time"
)

// An informer stops when it sees an object of this name.
const lastObject = "last"

type objectCount struct {
	name  string
	count int
}

// Lists and watches like client-go's reflector: it resumes a broken watch, and lists again after an error event.
type informer struct {
	api      *apiClient
	version  string
	arrivals map[objectCount]time.Time
	relists  int
	done     chan struct{}
}

func startInformer() *informer {
	i := &informer{api: newAPIClient(0), arrivals: map[objectCount]time.Time{}, done: make(chan struct{})}
	i.list()
	go func() {
		for i.watch(); !i.hasSeenAll(); i.watch() {
			time.Sleep(retryPause)
		}
		close(i.done)
	}()
	return i
}

func (i *informer) hasSeenAll() bool {
	_, found := i.arrivals[objectCount{lastObject, 0}]
	return found
}

func (i *informer) note(object lease) {
	if key := (objectCount{object.Metadata.Name, object.Spec.Count}); i.arrivals[key].IsZero() {
		i.arrivals[key] = time.Now()
	}
}

func (i *informer) list() {
	list := i.api.mustList(counterSpace)
	for _, object := range list.Items {
		i.note(object)
	}
	i.version = list.Metadata.ResourceVersion
}

func (i *informer) watch() {
	body, err := i.api.open("GET", counterSpace, "?watch=true&resourceVersion="+i.version, nil)
	if err != nil {
		return
	}
	defer body.Close()
	for events := json.NewDecoder(body); !i.hasSeenAll(); {
		var event struct {
			Type   string
			Object lease
		}
		if events.Decode(&event) != nil {
			return
		}
		if event.Type == "ERROR" {
			i.relists++
			i.list()
			return
		}
		i.note(event.Object)
		i.version = event.Object.Metadata.Version
	}
}

func (i *informer) await() {
	select {
	case <-i.done:
	case <-time.After(4 * requestTimeout):
		log.Fatal("an informer does not catch up")
	}
}
