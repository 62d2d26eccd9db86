package main

import (
	"context"
	"log"
	"time"

	"go.etcd.io/etcd/clientv3"
)

// Has the shape of kube-apiserver's update. The compare always holds, so that workers may share keys.
func compareAndPutElseGet(ctx context.Context, client *clientv3.Client, key string) error {
	exists := clientv3.Compare(clientv3.ModRevision(key), "!=", 0)
	write := clientv3.OpPut(key, stampedValue(*valueBytes, time.Now()))
	response, err := client.Txn(ctx).If(exists).Then(write).Else(clientv3.OpGet(key)).Commit()
	if err == nil && !response.Succeeded {
		return errMissing
	}
	return err
}

// The first client also watches the keys. An event's lag counts from when its update was sent.
func updateAndWatch() results {
	const lastKey = podPrefix + "last"
	loop := newClosedLoop()
	client := loop.clients[0]
	ctx, cancel := context.WithTimeout(context.Background(), *duration+4*requestTimeout)
	defer cancel()
	responses := client.Watch(ctx, podPrefix, clientv3.WithPrefix(), clientv3.WithPrevKV())
	lags := make(chan results)
	go func() {
		var events samples
		for response := range responses {
			for _, event := range response.Events {
				if string(event.Kv.Key) == lastKey {
					lags <- events.summary()
					return
				}
				events.record(stampOf(event.Kv.Value), nil)
			}
		}
		log.Fatal("the watch ended before its last event")
	}()
	summary := loop.saturate(closedLoopWorkers, compareAndPutElseGet)
	insist(func(ctx context.Context) error { return put(ctx, client, lastKey) })
	for name, value := range <-lags {
		summary["watch_"+name] = value
	}
	return summary
}
