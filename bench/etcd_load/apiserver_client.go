package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"

	"go.etcd.io/etcd/pkg/transport"
)

// The fields of Kubernetes' Lease object that the load uses.
type lease struct {
	Metadata struct {
		Name          string     `json:"name"`
		Namespace     string     `json:"namespace"`
		Version       string     `json:"resourceVersion,omitempty"`
		ManagedFields []struct{} `json:"managedFields,omitempty"`
	} `json:"metadata"`
	Spec struct {
		Holder string `json:"holderIdentity,omitempty"`
		Count  int    `json:"leaseTransitions"`
	} `json:"spec"`
}

type leaseList struct {
	Metadata struct{ ResourceVersion string }
	Items    []lease
}

// An HTTP/2 client of the API server that tests/e2e/apiserver.py starts.
type apiClient struct{ http.Client }

func newAPIClient(timeout time.Duration) *apiClient {
	config, err := transport.TLSInfo{TrustedCAFile: *caFile}.ClientConfig()
	must(err)
	return &apiClient{http.Client{Timeout: timeout, Transport: &http.Transport{TLSClientConfig: config, ForceAttemptHTTP2: true}}}
}

func (c *apiClient) open(method, namespace, suffix string, object *lease) (io.ReadCloser, error) {
	var body bytes.Buffer
	if object != nil {
		must(json.NewEncoder(&body).Encode(object))
	}
	request, err := http.NewRequest(method, "https://"+*endpoints+"/apis/coordination.k8s.io/v1/namespaces/"+namespace+"/leases"+suffix, &body)
	must(err)
	request.Header = http.Header{"Authorization": {"Bearer test"}, "Content-Type": {"application/json"}}
	response, err := c.Do(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode >= http.StatusMultipleChoices {
		defer response.Body.Close()
		text, _ := io.ReadAll(response.Body) // the status is the error
		return nil, fmt.Errorf("%s: %s", response.Status, text)
	}
	return response.Body, nil
}

func decodeBody[T any](body io.ReadCloser, failure error) (value T, err error) {
	if failure != nil {
		return value, failure
	}
	defer body.Close()
	text, err := io.ReadAll(body)
	if err == nil {
		err = json.Unmarshal(text, &value)
	}
	return value, err
}

func (c *apiClient) get(object lease) (lease, error) {
	return decodeBody[lease](c.open("GET", object.Metadata.Namespace, "/"+object.Metadata.Name, nil))
}

// An object's first update sends one empty entry in managedFields. That turns field tracking off, and saves the API server's CPU.
func (c *apiClient) update(object lease) (lease, error) {
	return decodeBody[lease](c.open("PUT", object.Metadata.Namespace, "/"+object.Metadata.Name, &object))
}

func (c *apiClient) mustCreate(namespace, name string) (object lease) {
	object.Metadata.Namespace, object.Metadata.Name = namespace, name
	object, err := decodeBody[lease](c.open("POST", namespace, "", &object))
	must(err)
	return object
}

func (c *apiClient) mustList(namespace string) leaseList {
	for deadline := time.Now().Add(4 * requestTimeout); ; time.Sleep(retryPause) {
		list, err := decodeBody[leaseList](c.open("GET", namespace, "", nil))
		if err == nil || time.Now().After(deadline) {
			must(err)
			return list
		}
	}
}
