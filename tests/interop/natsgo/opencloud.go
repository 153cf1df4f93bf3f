package main

import (
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

const week = 7 * 24 * time.Hour

// startEvents makes the calls of OpenCloud's event services: each creates the stream with a week's retention, and
// replaces the whole config if the stream has another one. A pull group does the same with its consumer.
func startEvents(js jetstream.JetStream) jetstream.Consumer {
	config := jetstream.StreamConfig{Name: "main-queue", MaxAge: week}
	_, err := js.CreateStream(timeout(), config)
	if errors.Is(err, jetstream.ErrStreamNameAlreadyInUse) {
		_, err = js.UpdateStream(timeout(), config)
	}
	must(err, "stream")
	stream, err := js.Stream(timeout(), "main-queue")
	must(err, "look up the stream")
	own := stream.CachedInfo().Config
	want(own.MaxAge == week && own.MaxMsgs == -1 && own.MaxBytes == -1, "the stream has drifted: %+v", own)
	group, err := stream.CreateOrUpdateConsumer(timeout(), jetstream.ConsumerConfig{
		Durable: "search-pull", DeliverPolicy: jetstream.DeliverNewPolicy, AckPolicy: jetstream.AckExplicitPolicy,
		MaxAckPending: 10000, AckWait: time.Minute})
	must(err, "pull group")
	pull := group.CachedInfo().Config
	want(pull.AckWait == time.Minute && pull.MaxAckPending == 10000 && pull.MaxDeliver == -1 &&
		pull.InactiveThreshold == 0, "the group has drifted: %+v", pull)
	return group
}

// startStore makes the calls of a store: it creates its bucket, and then writes the config that it reads back with
// its own TTL.
func startStore(js nats.JetStreamContext, ttl time.Duration) {
	_, err := js.CreateKeyValue(&nats.KeyValueConfig{Bucket: "eventhistory", TTL: ttl})
	must(err, "bucket")
	before, err := js.StreamInfo("KV_eventhistory")
	must(err, "bucket info")
	config := before.Config
	config.MaxAge = ttl
	after, err := js.UpdateStream(&config)
	must(err, "bucket update")
	want(reflect.DeepEqual(before.Config, after.Config) && after.Config.MaxMsgsPerSubject == 1 &&
		after.Config.MaxBytes == -1, "the bucket has drifted: %+v", after.Config)
}

// useIDCache makes the calls of the cache of file ids, which lists a subtree with a watcher and purges its keys.
func useIDCache(js jetstream.JetStream) {
	kv, err := js.KeyValue(timeout(), "ids-storage-users")
	if err != nil {
		kv, err = js.CreateKeyValue(timeout(), jetstream.KeyValueConfig{
			Bucket: "ids-storage-users", Storage: jetstream.MemoryStorage, MaxBytes: 1 << 20})
	}
	must(err, "cache")
	for i := 0; i < 3; i++ {
		_, err = kv.Put(timeout(), fmt.Sprintf("space.folder.%d", i), []byte("id"))
		must(err, "put")
	}
	watcher, err := kv.Watch(timeout(), "space.folder.>")
	must(err, "watch")
	for _, entry := range receive(watcher.Updates(), 3, "the subtree") {
		must(kv.Purge(timeout(), entry.Key()), "purge")
		_, err = kv.Get(timeout(), entry.Key())
		want(errors.Is(err, jetstream.ErrKeyNotFound), "a purged key: %v", err)
	}
	must(watcher.Stop(), "stop")
}

// Three starts of OpenCloud on a stream that an earlier version made. No config that it reads back may differ from
// its own, whatever policies the server has.
func openCloudStarts(nc *nats.Conn) {
	legacy := freshQueue(nc)
	_ = legacy.DeleteKeyValue("eventhistory")
	_ = legacy.DeleteKeyValue("ids-storage-users")
	js, err := jetstream.New(nc)
	must(err, "context")
	for start := 0; start < 3; start++ {
		group := startEvents(js)
		each := connect(urls[start%len(urls)])
		pushed, err := each.JetStream(nats.MaxWait(wait))
		must(err, "context")
		sub, err := pushed.QueueSubscribeSync("main-queue", "userlog", nats.Durable("userlog"), nats.DeliverNew(),
			nats.AckExplicit(), nats.AckWait(30*time.Second), nats.MaxAckPending(1000))
		must(err, "push group")
		startStore(legacy, 2*week)
		useIDCache(js)
		publish(nc, "main-queue", "event")
		event, err := sub.NextMsg(wait)
		must(err, "pushed event")
		must(event.AckSync(), "ack")
		pulled, err := group.Next(jetstream.FetchMaxWait(wait))
		must(err, "pulled event")
		must(pulled.DoubleAck(timeout()), "ack")
		each.Close()
	}
}

// OpenCloud's event client passes its endpoint as one server, so a list of addresses fails. One address is enough: the
// node tells the client the others.
func openCloudEndpoint(*nats.Conn) {
	options := nats.GetDefaultOptions()
	options.Servers = []string{urls[0] + "," + urls[0]}
	_, err := options.Connect()
	want(err != nil, "a list works as one address; the manual can allow it again")
	options.Servers = []string{urls[0]}
	nc, err := options.Connect()
	must(err, "one address")
	defer nc.Close()
	for end := time.Now().Add(wait); len(nc.Servers()) < len(urls); time.Sleep(20 * time.Millisecond) {
		want(time.Now().Before(end), "the client knows only %v", nc.Servers())
	}
}
