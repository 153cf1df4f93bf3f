// Command natsgo runs what programs do with nats.go against a server: core messages, both JetStream APIs, key-value,
// object store, and the calls that ocis makes (events, registry, stores), with its client library's version.
//
// usage: natsgo URL[,URL...] [case|ocis|ocis-common]    prints "ok case" for each; the first failure ends it with status 1.
// Without a case: all but those of ocis; common: without what only Gannet does; a URL each for the nodes of a cluster.
package main

import (
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
)

const wait = 10 * time.Second

type testCase struct {
	name string
	run  func(nc *nats.Conn)
}

var cases = []testCase{
	{"core pubsub", corePubSub},
	{"core queue and request", coreRequest},
	{"core drain", coreDrain},
	{"js publish", jsPublish},
	{"js queue subscribe", jsQueueSubscribe},
	{"js pull subscribe", jsPullSubscribe},
	{"js ordered", jsOrdered},
	{"jetstream consume", jetstreamConsume},
	{"jetstream fetch", jetstreamFetch},
	{"jetstream ordered", jetstreamOrdered},
	{"jetstream lists", jetstreamLists},
	{"kv", kvBasics},
	{"kv watch", kvWatch},
	{"kv ttl", kvTTL},
	{"object store", objectStore},
}

// What ocis does to its broker, point by point; the table in ../README.md names the cases.
var ocisCases = []testCase{
	{"ocis events", ocisEvents},
	{"ocis stream", ocisStream},
	{"ocis consumer", ocisConsumer},
	{"ocis legacy consumer", ocisLegacyConsumer},
	{"ocis rebind", ocisRebind},
	{"ocis race", ocisRace},
	{"ocis publish", ocisPublish},
	{"ocis shares", ocisShares},
	{"ocis redelivery", ocisRedelivery},
	{"ocis ack pending", ocisAckPending},
	{"ocis pause", ocisPause},
	{"ocis sse", ocisSSE},
	{"ocis buckets", ocisBuckets},
	{"ocis keys", ocisKeys},
	{"ocis reads", ocisReads},
	{"ocis tombstones", ocisTombstones},
	{"ocis ordered", ocisOrdered},
	{"ocis future start", ocisFutureStart},
	{"ocis many keys", ocisManyKeys},
	{"ocis watchers", ocisWatchers},
	{"ocis expiry", ocisExpiry},
	{"ocis registry", ocisRegistry},
	{"ocis store", ocisStore},
	{"ocis objects", ocisObjects},
	{"ocis pull", ocisPull},
	{"ocis opencloud starts", openCloudStarts},
	{"ocis opencloud endpoint", openCloudEndpoint},
}

// must ends the program with what went wrong and where.
func must(err error, what string) {
	if err != nil {
		fail("%s: %v", what, err)
	}
}

func want(good bool, format string, args ...any) {
	if !good {
		fail(format, args...)
	}
}

var current string
var urls []string

func fail(format string, args ...any) {
	fmt.Printf("FAIL %s: %s\n", current, fmt.Sprintf(format, args...))
	os.Exit(1)
}

// receive takes so many values, or fails.
func receive[T any](from <-chan T, count int, what string) []T {
	var got []T
	timeout := time.After(wait)
	for len(got) < count {
		select {
		case v := <-from:
			got = append(got, v)
		case <-timeout:
			fail("%s: %d of %d came", what, len(got), count)
		}
	}
	return got
}

func connect(urls string) *nats.Conn {
	options := []nats.Option{nats.MaxReconnects(-1), nats.ReconnectWait(100 * time.Millisecond),
		nats.RetryOnFailedConnect(true), nats.Timeout(2 * time.Second)}
	if ca := os.Getenv("INTEROP_CA"); ca != "" {
		options = append(options, nats.RootCAs(ca), nats.ClientCert(os.Getenv("INTEROP_CERT"), os.Getenv("INTEROP_KEY")))
	}
	nc, err := nats.Connect(urls, options...)
	must(err, "connect")
	return nc
}

func main() {
	if len(os.Args) < 2 {
		fmt.Println("usage: natsgo URL[,URL...] [case|ocis]")
		os.Exit(2)
	}
	urls = strings.Split(os.Args[1], ",")
	word := ""
	if len(os.Args) > 2 {
		word = os.Args[2]
	}
	chosen := cases
	if strings.HasPrefix(word, "ocis") {
		chosen = ocisCases
	}
	for _, c := range chosen {
		all := word == "" || word == "ocis" || word == "ocis-common" && c.name != "ocis future start"
		if !all && word != c.name {
			continue
		}
		current = c.name
		nc := connect(os.Args[1])
		start := time.Now()
		c.run(nc)
		nc.Close()
		fmt.Printf("ok %s (%.2f s)\n", c.name, time.Since(start).Seconds())
	}
}
