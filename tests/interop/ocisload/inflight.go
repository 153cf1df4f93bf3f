package main

import (
	"flag"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
)

// inflightReport says what became of the requests that were in flight when a connection was lost.
type inflightReport struct {
	mu             sync.Mutex
	Requests       int     `json:"requests"`
	Interrupted    int     `json:"interrupted"`
	TimedOut       int     `json:"timed_out"`
	StoredTimedOut int     `json:"stored_but_timed_out"`
	SlowestAnswer  float64 `json:"slowest_answer_s"`
	unanswered     []string
}

func (r *inflightReport) add(subject string, took time.Duration, interrupted bool, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.Requests++
	if interrupted {
		r.Interrupted++
	}
	if err != nil {
		r.TimedOut++
		r.unanswered = append(r.unanswered, subject)
	} else {
		r.SlowestAnswer = max(r.SlowestAnswer, took.Seconds())
	}
}

// inflightWorker writes one message at a time; odd workers put keys, even ones publish.
func inflightWorker(urls []string, worker int, stop *atomic.Bool, r *inflightReport) {
	c := open(urls, 0, fmt.Sprint("inflight-", worker))
	js, err := c.nc.JetStream()
	must(err, "JetStream")
	bucket, err := js.KeyValue("inflight")
	must(err, "bucket")
	for i := 0; !stop.Load(); i++ {
		key := fmt.Sprintf("w%d.%d", worker, i)
		moves, start := c.moves.Load(), time.Now()
		if worker%2 == 1 {
			_, err = bucket.Put(key, []byte("x"))
		} else {
			_, err = js.Publish("$KV.inflight."+key, []byte("x"))
		}
		r.add("$KV.inflight."+key, time.Since(start), c.moves.Load() != moves, err)
	}
}

// inflight runs its workers until standard input ends, and then asks which unanswered writes were stored.
func inflight(args []string) {
	flags := flag.NewFlagSet("inflight", flag.ExitOnError)
	list := flags.String("urls", "", "the nodes; all clients start at the first")
	workers := flags.Int("clients", 16, "clients, each with one request in flight")
	must(flags.Parse(args), "flags")
	urls := strings.Split(*list, ",")
	js, err := open(urls, 0, "inflight").nc.JetStream()
	must(err, "JetStream")
	_, err = js.CreateKeyValue(&nats.KeyValueConfig{Bucket: "inflight", Replicas: len(urls)})
	must(err, "bucket")
	var r inflightReport
	var stop atomic.Bool
	var group sync.WaitGroup
	for worker := range *workers {
		group.Add(1)
		go func() {
			defer group.Done()
			inflightWorker(urls, worker, &stop, &r)
		}()
	}
	_, _ = io.Copy(io.Discard, os.Stdin)
	stop.Store(true)
	group.Wait()
	for _, subject := range r.unanswered {
		if _, err := js.GetLastMsg("KV_inflight", subject); err == nil {
			r.StoredTimedOut++
		} else if err != nats.ErrMsgNotFound {
			must(err, "look-up")
		}
	}
	report(&r)
}
