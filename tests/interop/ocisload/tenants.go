package main

import (
	"flag"
	"fmt"
	"sort"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
)

// The shape of one running OpenCloud, beside its event stream and its consumer groups.
const (
	tenantSpareBuckets = 3 // Buckets that an upload does not use.
	tenantWatchers     = 28
	tenantServices     = 32
	tenantRenewal      = 25 * time.Second
)

// tenant is one ocis, on one connection to its own account.
type tenant struct {
	sync.Mutex // An uploader makes one upload at a time.
	uploader
}

// renew registers the services one after the other, for ever.
func renew(registry nats.KeyValue, failed *atomic.Int64) {
	value := []byte(strings.Repeat("x", 1000))
	for number := 0; ; number++ {
		time.Sleep(tenantRenewal / tenantServices)
		if _, err := registry.Put(fmt.Sprint("service-", number%tenantServices), value); err != nil {
			failed.Add(1)
		}
	}
}

func startTenant(urls []string, number int, failed *atomic.Int64) *tenant {
	c := open(urls, number, "tenant", nats.UserInfo(fmt.Sprint("t", number), "p"))
	t := &tenant{uploader: uploader{js: bus(c), stores: map[string]nats.KeyValue{}}}
	makeQueue(c)
	for i := 0; i < uploadGroups; i++ {
		_, err := t.js.QueueSubscribe("main-queue", fmt.Sprint("group-", i), func(*nats.Msg) {}, nats.DeliverNew())
		must(err, "a consumer group")
	}
	buckets := append([]string{}, uploadBuckets...)
	for i := 0; i < tenantSpareBuckets; i++ {
		buckets = append(buckets, fmt.Sprint("spare-", i))
	}
	for _, name := range buckets {
		store, err := openStore(c.nc, name, time.Hour, nats.FileStorage)
		must(err, name)
		t.stores[name] = store
	}
	registry, err := openRegistry(c.nc)
	must(err, "the registry")
	for i := 0; i < tenantWatchers; i++ {
		w, err := registry.WatchAll()
		must(err, "a watcher")
		go func() {
			for range w.Updates() {
			}
		}()
	}
	go renew(registry, failed)
	return t
}

// inParallel calls work for 0 to count-1, on so many goroutines.
func inParallel(count, workers int, work func(int)) {
	numbers := make(chan int)
	var done sync.WaitGroup
	for i := 0; i < workers; i++ {
		done.Add(1)
		go func() {
			defer done.Done()
			for number := range numbers {
				work(number)
			}
		}()
	}
	for number := 0; number < count; number++ {
		numbers <- number
	}
	close(numbers)
	done.Wait()
}

// tenantsBench prints a line after each phase, so that tests/bench/tenants can measure the servers.
func tenantsBench(args []string) {
	flags := flag.NewFlagSet("tenants", flag.ExitOnError)
	urls := flags.String("urls", "", "the servers; the users are t0, t1, ... with the password p")
	count := flags.Int("count", 100, "tenants")
	uploads := flags.Int("uploads", 1000, "of all tenants together, 32 at a time")
	idle := flags.Duration("idle", 15*time.Second, "the phase in which they only renew their services")
	must(flags.Parse(args), "flags")
	var failed atomic.Int64
	all := make([]*tenant, *count)
	inParallel(*count, 8, func(i int) { all[i] = startTenant(strings.Split(*urls, ","), i, &failed) })
	fmt.Println("create")
	time.Sleep(*idle)
	fmt.Printf("idle %d renewals failed\n", failed.Swap(0))
	took := make([]float64, *uploads)
	inParallel(*uploads, 32, func(i int) {
		t := all[i%*count]
		t.Lock()
		defer t.Unlock()
		began := time.Now()
		t.upload(fmt.Sprint("file-", i))
		took[i] = time.Since(began).Seconds() * 1000
	})
	sort.Float64s(took)
	fmt.Printf("uploads p50 %.0f ms, p99 %.0f ms, %d renewals failed\n", took[len(took)/2], took[len(took)*99/100],
		failed.Load())
}
