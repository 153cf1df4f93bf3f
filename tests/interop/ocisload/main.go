// Command ocisload plays the services of an ocis on a broker, with exactly the calls of nats.go that they make, and
// tells as JSON what they saw.
//
//	ocisload roles    -urls A,B,C [...]   until standard input ends: publishers, consumer groups, a registry with its
//	                                      look-ups and watchers, stores; the report judges what is judged without
//	                                      knowing who was killed when
//	ocisload registry -urls A,B,C [...]   a benchmark of look-ups in the registry
//	ocisload rewrite  -urls A,B,C [...]   a large value, written again and again
//	ocisload fill     -urls A,B,C [...]   a long stream and a bucket of tombstones
//	ocisload inflight -urls A,B,C [...]   until standard input ends: what becomes of writes when their node dies
//	ocisload history  -urls A,B,C [...]   16 clients that record every request, for tests/chaos/front
//	ocisload upload   -urls A,B,C [...]   a benchmark of the requests of one upload
//	ocisload tenants  -urls A,B,C [...]   a benchmark of many ocis, each in its own account
//	ocisload lost     -urls A [...]       the processes of tests/bench/lost_instances
package main

import (
	"encoding/json"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
)

// failure is a request that failed: where its client was, and when.
type failure struct {
	What  string  `json:"what"`
	Error string  `json:"error"`
	Node  string  `json:"node"`
	Moved bool    `json:"moved"` // the client lost its connection meanwhile
	Start float64 `json:"start"`
	End   float64 `json:"end"`
}

func seconds(t time.Time) float64 { return float64(t.UnixNano()) / 1e9 }

type failures struct {
	sync.Mutex
	list []failure
}

func (f *failures) add(one failure) {
	f.Lock()
	defer f.Unlock()
	f.list = append(f.list, one)
}

func (f *failures) all() []failure {
	f.Lock()
	defer f.Unlock()
	return append([]failure{}, f.list...)
}

// client is a connection as ocis makes it, which counts its losses.
type client struct {
	nc    *nats.Conn
	moves atomic.Int64
	mu    sync.Mutex
	lost  []time.Time
}

// open connects to its own node first, and knows all.
func open(urls []string, own int, name string, more ...nats.Option) *client {
	c := &client{}
	o := nats.GetDefaultOptions()
	for i := range urls {
		o.Servers = append(o.Servers, urls[(own+i)%len(urls)])
	}
	o.NoRandomize = true
	o.Name = name
	o.DisconnectedErrCB = func(*nats.Conn, error) {
		c.mu.Lock()
		c.lost = append(c.lost, time.Now())
		c.mu.Unlock()
		c.moves.Add(1)
	}
	o.AsyncErrorCB = func(*nats.Conn, *nats.Subscription, error) {}
	for _, each := range more {
		must(each(&o), "option")
	}
	for end := time.Now().Add(30 * time.Second); ; time.Sleep(100 * time.Millisecond) {
		nc, err := o.Connect()
		if err == nil {
			c.nc = nc
			return c
		}
		if time.Now().After(end) {
			must(err, "connect")
		}
	}
}

// call runs one request, and notes it when it fails.
func (c *client) call(f *failures, what string, request func() error) error {
	moves, node, start := c.moves.Load(), c.nc.ConnectedUrl(), time.Now()
	err := request()
	if err != nil {
		f.add(failure{What: what, Error: err.Error(), Node: node, Moved: c.moves.Load() != moves || node == "",
			Start: seconds(start), End: seconds(time.Now())})
	}
	return err
}

func must(err error, what string) {
	if err != nil {
		fmt.Fprintf(os.Stderr, "ocisload: %s: %v\n", what, err)
		os.Exit(1)
	}
}

func report(v any) {
	out, err := json.MarshalIndent(v, "", " ")
	must(err, "report")
	fmt.Println(string(out))
}

func main() {
	commands := map[string]func([]string){"roles": roles, "registry": registryBench, "rewrite": rewrite, "fill": fill,
		"inflight": inflight, "history": history, "upload": uploadBench, "tenants": tenantsBench, "lost": lost}
	if len(os.Args) < 2 || commands[os.Args[1]] == nil {
		fmt.Fprintln(os.Stderr, "usage: ocisload roles|registry|rewrite|fill|inflight|history|upload|tenants|lost -urls URL[,URL...] [flags]; -h tells them")
		os.Exit(2)
	}
	commands[os.Args[1]](os.Args[2:])
}
