// Command load publishes, writes and reads keys, and consumes, with the client's default settings and no retries of its own.
// It also keeps registering under its NAME as an ocis service does, and counts each key that leaves the registry.
// GET :8080/ gives the counts since the last such request as JSON. With the argument "pause" it only waits,
// as the first process of a pod must.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/nats-io/nats.go"
)

var (
	mu       sync.Mutex
	counts   = map[string]int{}
	awaited  = map[string]time.Time{}
	sequence = map[string]uint64{}
)

func locked(f func())   { mu.Lock(); defer mu.Unlock(); f() }
func count(what string) { log.Print(what); locked(func() { counts[what]++ }) }

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func connect() nats.JetStreamContext {
	options := []nats.Option{
		nats.ReconnectHandler(func(*nats.Conn) { count("reconnects") }),
		nats.ClosedHandler(func(c *nats.Conn) { count(fmt.Sprint("closed for good: ", c.LastError())) }),
	}
	return must(must(nats.Connect(os.Getenv("URL"), options...)).JetStream())
}

func counted(what string, call func() error) bool {
	err := call()
	locked(func() { counts["calls"]++ })
	if err != nil {
		count(what + ": " + err.Error())
	}
	return err == nil
}

func work(name, key string) {
	js := connect()
	kv := must(js.KeyValue(name))
	for end := time.Now().Add(2 * time.Hour); time.Now().Before(end); time.Sleep(200 * time.Millisecond) {
		id := fmt.Sprint(key, time.Now().UnixNano())
		if counted("publish", func() error { _, err := js.Publish(name, []byte(id)); return err }) {
			locked(func() { awaited[id] = time.Now() })
		}
		if counted("put", func() error { _, err := kv.PutString(key, id); return err }) {
			counted("get", func() error {
				entry, err := kv.Get(key)
				if err == nil && string(entry.Value()) != id {
					count("STALE")
				}
				return err
			})
		}
	}
}

func register(name string) {
	registry := must(connect().CreateKeyValue(&nats.KeyValueConfig{Bucket: "service-registry"}))
	changes := must(registry.WatchAll(nats.UpdatesOnly())).Updates()
	must(registry.PutString(name, "alive"))
	go func() {
		// A key belongs to the connection that wrote it last.
		for range time.Tick(2 * time.Second) {
			counted("register", func() error { _, err := registry.PutString(name, "alive"); return err })
		}
	}()
	go func() {
		for entry := range changes {
			if entry != nil && entry.Operation() != nats.KeyValuePut {
				count("withdrawn " + entry.Key())
			}
		}
	}()
}

func main() {
	if len(os.Args) > 1 && os.Args[1] == "pause" {
		stop := make(chan os.Signal, 1)
		signal.Notify(stop, syscall.SIGTERM)
		<-stop
		return
	}
	log.SetFlags(log.Lmicroseconds)
	name, js := os.Getenv("NAME"), connect()
	must(js.AddStream(&nats.StreamConfig{Name: name}))
	must(js.CreateKeyValue(&nats.KeyValueConfig{Bucket: name}))
	must(js.QueueSubscribe(name, "readers", func(m *nats.Msg) {
		at := must(m.Metadata()).Sequence.Stream
		locked(func() {
			if before := sequence[string(m.Data)]; before != 0 && before != at {
				counts["STORED TWICE"]++
			}
			sequence[string(m.Data)] = at
		})
	}))
	register(name)
	for _, key := range []string{"a", "b", "c"} {
		go work(name, key)
	}
	log.Fatal(http.ListenAndServe(":8080", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		locked(func() {
			for id, since := range awaited {
				if sequence[id] != 0 {
					delete(awaited, id)
				} else if time.Since(since) > 10*time.Second {
					counts["NOT ARRIVED"]++
				}
			}
			must(w.Write(must(json.Marshal(counts))))
			counts = map[string]int{}
		})
	})))
}
