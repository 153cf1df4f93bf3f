# An image of build/gannet: docker build -t IMAGE -f deploy/Dockerfile .
# Debian's release is the one that it was built on.
FROM debian:12-slim
RUN apt-get update && \
    apt-get install -y --no-install-recommends ca-certificates libcrypt1 libhttp-parser2.9 libjansson4 libjemalloc2 \
        liblz4-1 libraft2 librocksdb7.8 libssl3 libuv1 libxxhash0 libyaml-0-2 tzdata && \
    rm -rf /var/lib/apt/lists/*
COPY build/gannet /usr/bin/gannet
RUN ln -s gannet /usr/bin/nats-server
ENTRYPOINT ["nats-server"]
