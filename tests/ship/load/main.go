// Command load sends the requests of an ocis through nats.go until its standard input closes.
// It prints "running" when every client is connected, and a JSON report at the end.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
)

type report struct {
	mutex      sync.Mutex
	Requests   int
	Published  uint64 // acknowledged publishes
	Stored     uint64 // growth of the stream
	Reconnects uint64
	Failures   []string
}

func (r *report) count(what string, err error) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.Requests++
	if err != nil {
		r.Failures = append(r.Failures, fmt.Sprintf("%s %s: %v", time.Now().Format(time.StampMilli), what, err))
	} else if what == "publish" {
		r.Published++
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// round publishes an event, writes a key and reads the key back. No request is repeated.
func round(js nats.JetStreamContext, kv nats.KeyValue, key, value string, r *report) {
	_, err := js.Publish("main-queue", []byte(value))
	r.count("publish", err)
	_, err = kv.PutString(key, value)
	r.count("put", err)
	if err != nil {
		return
	}
	entry, err := kv.Get(key)
	if err == nil && string(entry.Value()) != value {
		err = fmt.Errorf("read %q after writing %q", entry.Value(), value)
	}
	r.count("get", err)
}

func main() {
	url := flag.String("url", "", "addresses of the servers")
	ca := flag.String("ca", "", "file of the certificate authority, for TLS")
	clients := flag.Int("clients", 6, "number of connections")
	pause := flag.Duration("pause", 10*time.Millisecond, "pause of a client between rounds")
	limit := flag.Duration("limit", 20*time.Minute, "time after which the load stops by itself")
	flag.Parse()
	var options []nats.Option
	if *ca != "" {
		options = append(options, nats.RootCAs(*ca))
	}

	var result report
	var workers sync.WaitGroup
	var connections []*nats.Conn
	var js nats.JetStreamContext
	var before uint64
	stop := make(chan struct{})
	for i := range *clients {
		connections = append(connections, must(nats.Connect(*url, options...)))
		js = must(connections[i].JetStream())
		if i == 0 {
			before = must(js.AddStream(&nats.StreamConfig{Name: "main-queue"})).State.Msgs
		}
		kv := must(js.CreateKeyValue(&nats.KeyValueConfig{Bucket: "registry", Storage: nats.MemoryStorage}))
		workers.Add(1)
		go func(js nats.JetStreamContext) {
			defer workers.Done()
			for n := 0; ; n++ {
				round(js, kv, fmt.Sprint("client-", i), fmt.Sprint(n), &result)
				select {
				case <-stop:
					return
				case <-time.After(*pause):
				}
			}
		}(js)
	}
	fmt.Println("running")

	time.AfterFunc(*limit, func() { log.Fatal("the time limit has passed") })
	must(io.Copy(io.Discard, os.Stdin))
	close(stop)
	workers.Wait()
	result.Stored = must(js.StreamInfo("main-queue")).State.Msgs - before
	for _, connection := range connections {
		result.Reconnects += connection.Stats().Reconnects
	}
	fmt.Println(string(must(json.Marshal(&result))))
}
