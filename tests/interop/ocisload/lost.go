package main

import (
	"flag"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
)

// lostRole is one process of tests/bench/lost_instances, which has created the streams and consumers.
type lostRole struct {
	url   string
	count int
	time  time.Duration
}

func (r lostRole) connect(name string) (nats.JetStreamContext, nats.KeyValue) {
	nc := open([]string{r.url}, 0, name).nc
	js, err := nc.JetStream()
	must(err, "JetStream")
	kv, err := openRegistry(nc)
	must(err, "registry")
	return js, kv
}

func joinGroup(js nats.JetStreamContext, name string, handle nats.MsgHandler) {
	_, err := js.QueueSubscribe("", name, handle, nats.Bind("events", name), nats.ManualAck())
	must(err, "join")
}

func register(kv nats.KeyValue, number int) {
	key := serviceKey("instance", fmt.Sprint(number))
	_, err := kv.Put(key, serviceValue(key, "instance", 500))
	must(err, "register")
}

// instances register, each on its own connection, and acknowledge no event.
func (r lostRole) instances() {
	for i := 0; i < r.count; i++ {
		js, kv := r.connect("instance")
		joinGroup(js, "g0", func(*nats.Msg) {})
		register(kv, i)
	}
	fmt.Println("ready")
	_, _ = io.Copy(io.Discard, os.Stdin)
}

// survivor reports when it has seen all withdrawals and all events, and its slowest publish until then.
func (r lostRole) survivor() {
	js, kv := r.connect("survivor")
	watch, err := kv.WatchAll()
	must(err, "watch")
	withdrawn, redelivered := make(chan float64, 1), make(chan float64, 1)
	go func() {
		keys := map[string]bool{}
		for len(keys) < r.count {
			if e := <-watch.Updates(); e != nil && e.Operation() == nats.KeyValueDelete {
				keys[e.Key()] = true
			}
		}
		withdrawn <- seconds(time.Now())
	}()
	events := 0
	joinGroup(js, "g0", func(m *nats.Msg) {
		must(m.Ack(), "ack")
		if events++; events == r.count {
			redelivered <- seconds(time.Now())
		}
	})
	other, _ := r.connect("other")
	fmt.Println("ready")
	var slowest time.Duration
	for len(withdrawn) == 0 || len(redelivered) == 0 {
		start := time.Now()
		_, err := other.Publish("other", nil)
		must(err, "publish")
		slowest = max(slowest, time.Since(start))
		time.Sleep(2 * time.Millisecond)
	}
	report(map[string]float64{"withdrawn": <-withdrawn, "redelivered": <-redelivered, "slowest": slowest.Seconds()})
}

// rate runs 16 callers for the role's time, and returns their calls a second.
func (r lostRole) rate(call func(js nats.JetStreamContext, kv nats.KeyValue, caller int)) float64 {
	var calls atomic.Int64
	var done sync.WaitGroup
	for caller := 0; caller < 16; caller++ {
		js, kv := r.connect("caller")
		done.Add(1)
		go func() {
			defer done.Done()
			for end := time.Now().Add(r.time); time.Now().Before(end); calls.Add(1) {
				call(js, kv, caller)
			}
		}()
	}
	done.Wait()
	return float64(calls.Load()) / r.time.Seconds()
}

// rates reports the puts a second, and the deliveries a second to `count` groups of two members.
func (r lostRole) rates() {
	puts := r.rate(func(_ nats.JetStreamContext, kv nats.KeyValue, caller int) { register(kv, caller) })
	var delivered atomic.Int64
	for i := 0; i < 2*r.count; i++ {
		js, _ := r.connect("member")
		joinGroup(js, fmt.Sprint("g", i/2), func(m *nats.Msg) {
			must(m.Ack(), "ack")
			delivered.Add(1)
		})
	}
	event := make([]byte, 500)
	r.rate(func(js nats.JetStreamContext, _ nats.KeyValue, _ int) {
		_, err := js.Publish("events", event)
		must(err, "publish")
	})
	report(map[string]float64{"puts": puts, "fan-out": float64(delivered.Load()) / r.time.Seconds()})
}

func lost(args []string) {
	var r lostRole
	flags := flag.NewFlagSet("lost", flag.ExitOnError)
	flags.StringVar(&r.url, "urls", nats.DefaultURL, "one server")
	flags.IntVar(&r.count, "count", 1, "of instances; for rates, of groups")
	flags.DurationVar(&r.time, "time", 3*time.Second, "for each rate")
	role := flags.String("role", "", "instances, survivor or rates")
	must(flags.Parse(args), "flags")
	run := map[string]func(){"instances": r.instances, "survivor": r.survivor, "rates": r.rates}[*role]
	if run == nil {
		flags.Usage()
		os.Exit(2)
	}
	run()
}
