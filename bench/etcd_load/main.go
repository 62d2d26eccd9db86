// The load generator of the scripts that use contenders.py, on etcd's own Go client.
// It prints "ready" when the measured part begins, and then its results as one JSON object.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/pkg/transport"
)

const requestTimeout = 30 * time.Second

var (
	endpoints   = flag.String("endpoints", "", "HOST:PORT, with commas")
	stores      = flag.String("stores", "", "endpoints of the store behind the API server")
	caFile      = flag.String("cacert", "", "CA certificate; turns TLS on")
	certFile    = flag.String("cert", "", "client certificate")
	keyFile     = flag.String("key", "", "its private key")
	duration    = flag.Duration("duration", 10*time.Second, "measured time")
	keyCount    = flag.Int("keys", 1000, "stored keys")
	spread      = flag.Int("namespaces", closedLoopNamespaces, "namespaces that the stored keys are spread over")
	valueBytes  = flag.Int("value", 1024, "value size of fill, put and txn")
	nodeCount   = flag.Int("nodes", 100, "Kubernetes nodes")
	clientCount = flag.Int("clients", closedLoopClients, "clients, which the workers share")
	workerCount = flag.Int("workers", 0, "concurrent requests (default: by workload)")
	totalRate   = flag.Float64("rate", 0, "requests per second; latency counts from when one was due (default: no limit)")
	leaderPid   = flag.Int("pid", 0, "the leader's process, which failover freezes")
)

type results map[string]float64

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func withTimeout(call func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	return call(ctx)
}

// Each client has one connection to each endpoint, and uses them in turn.
func connect(count int) []*clientv3.Client {
	config := clientv3.Config{Endpoints: strings.Split(*endpoints, ",")}
	var err error
	if *caFile != "" {
		config.TLS, err = transport.TLSInfo{TrustedCAFile: *caFile, CertFile: *certFile, KeyFile: *keyFile}.ClientConfig()
		must(err)
	}
	clients := make([]*clientv3.Client, count)
	for i := range clients {
		clients[i], err = clientv3.New(config)
		must(err)
		probe(clients[i])
	}
	return clients
}

// The header of the response has the cluster's revision and term.
func probe(client *clientv3.Client) (response *clientv3.GetResponse) {
	must(withTimeout(func(ctx context.Context) (err error) {
		response, err = client.Get(ctx, "probe")
		return err
	}))
	return response
}

func ready() { fmt.Println("ready") }

func main() {
	flag.Parse()
	workload := map[string]func() results{
		"fill":             fill,
		"put":              func() results { return saturate(closedLoopWorkers, put) },
		"txn":              func() results { return saturate(closedLoopWorkers, compareAndPut) },
		"update":           func() results { return saturate(closedLoopWorkers, compareAndPutElseGet) },
		"watched-update":   updateAndWatch,
		"get":              func() results { return saturate(closedLoopWorkers, get) },
		"list":             func() results { return saturate(closedLoopClients, listPage) },
		"mixed":            func() results { return saturate(closedLoopWorkers, getOrPut) },
		"long-list":        func() results { return saturate(closedLoopClients, listTenNamespaces) },
		"delay":            delayLinks,
		"failover":         failover,
		"kubernetes-setup": setUpKubernetes,
		"kubernetes":       runKubernetes,
		"apiserver":        loadAPIServer,
	}[flag.Arg(0)]
	if workload == nil || *endpoints == "" || *keyCount < 4 || *nodeCount < 1 {
		log.Fatal("usage: etcd_load -endpoints LIST [FLAGS] fill|put|txn|update|watched-update|get|mixed|list|long-list|delay|failover|kubernetes-setup|kubernetes|apiserver")
	}
	must(json.NewEncoder(os.Stdout).Encode(workload()))
}
