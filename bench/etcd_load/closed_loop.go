package main

import (
	"context"
	"errors"
	"math/rand"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/clientv3"
)

const (
	closedLoopWorkers    = 128
	closedLoopClients    = 8
	closedLoopNamespaces = 500
	fillAttempts         = 10
)

var errMissing = errors.New("a stored key is missing")

type operation func(ctx context.Context, client *clientv3.Client, key string) error

func put(ctx context.Context, client *clientv3.Client, key string) error {
	_, err := client.Put(ctx, key, randomValue(*valueBytes))
	return err
}

func compareAndPut(ctx context.Context, client *clientv3.Client, key string) error {
	exists := clientv3.Compare(clientv3.ModRevision(key), "!=", 0)
	response, err := client.Txn(ctx).If(exists).Then(clientv3.OpPut(key, randomValue(*valueBytes))).Commit()
	if err == nil && !response.Succeeded {
		return errMissing
	}
	return err
}

func get(ctx context.Context, client *clientv3.Client, key string) error {
	response, err := client.Get(ctx, key)
	if err == nil && len(response.Kvs) != 1 {
		return errMissing
	}
	return err
}

// Reads the first page of the key's namespace.
func listPage(ctx context.Context, client *clientv3.Client, key string) error {
	namespace := key[:strings.LastIndexByte(key, '/')+1]
	response, err := client.Get(ctx, namespace, clientv3.WithPrefix(), clientv3.WithLimit(listPageKeys))
	if err == nil && len(response.Kvs) == 0 {
		return errMissing
	}
	return err
}

// Reads a fiftieth of all keys, with the default namespaces.
func listTenNamespaces(ctx context.Context, client *clientv3.Client, key string) error {
	_, err := client.Get(ctx, key[:strings.LastIndexByte(key, '/')-1], clientv3.WithPrefix())
	return err
}

func getOrPut(ctx context.Context, client *clientv3.Client, key string) error {
	if rand.Intn(2) == 0 {
		return get(ctx, client, key)
	}
	return put(ctx, client, key)
}

// Calls step with 0, 1, 2 and so on. A worker stops when its call returns false.
func inParallel(workers int, step func(number int) bool) {
	var next atomic.Int64
	var running sync.WaitGroup
	running.Add(workers)
	for i := 0; i < workers; i++ {
		go func() {
			defer running.Done()
			for step(int(next.Add(1) - 1)) {
			}
		}()
	}
	running.Wait()
}

// For writes that later workloads depend on.
func insist(call func(context.Context) error) {
	err := withTimeout(call)
	for attempt := 1; err != nil && attempt < fillAttempts; attempt++ {
		time.Sleep(time.Duration(attempt) * 100 * time.Millisecond)
		err = withTimeout(call)
	}
	must(err)
}

type closedLoop struct {
	clients  []*clientv3.Client
	requests samples
	began    time.Time
}

func newClosedLoop() *closedLoop {
	clients := connect(*clientCount)
	ready()
	return &closedLoop{clients: clients, began: time.Now()}
}

func (l *closedLoop) timed(op operation, number int, began time.Time) func(context.Context) error {
	return func(ctx context.Context) error {
		err := op(ctx, l.clients[number%len(l.clients)], objectKey(podPrefix, *spread, number))
		l.requests.record(began, err)
		return err
	}
}

func (l *closedLoop) run(workers int, step func(number int) bool) results {
	inParallel(workers, step)
	seconds := time.Since(l.began).Seconds()
	summary := l.requests.summary()
	summary["seconds"] = seconds
	summary["bytes"] = summary["count"] * float64(len(objectKey(podPrefix, 1, 0))+*valueBytes)
	return summary
}

// Puts every key once.
func fill() results {
	loop := newClosedLoop()
	// A node's first read may start compactions, which belong to the cost of the puts.
	defer func() {
		for range loop.clients[0].Endpoints() {
			probe(loop.clients[0])
		}
	}()
	return loop.run(closedLoopWorkers, func(number int) bool {
		if number < *keyCount {
			insist(loop.timed(put, number, time.Now()))
		}
		return number < *keyCount
	})
}

func saturate(workers int, op operation) results { return newClosedLoop().saturate(workers, op) }

func (l *closedLoop) saturate(workers int, op operation) results {
	if *workerCount > 0 {
		workers = *workerCount
	}
	return l.run(workers, func(number int) bool {
		due := time.Now()
		if *totalRate > 0 {
			due = l.began.Add(time.Duration(float64(number) / *totalRate * float64(time.Second)))
		}
		if due.Sub(l.began) >= *duration {
			return false
		}
		time.Sleep(time.Until(due))
		_ = withTimeout(l.timed(op, rand.Intn(*keyCount), due)) // counted by timed
		return true
	})
}
