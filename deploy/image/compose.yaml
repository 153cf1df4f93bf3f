# Three Gannet nodes and a front in place of the nats service of ocis or OpenCloud. deploy/docs/containers.md tells how to use it.
# Only the status pages are published, on this machine's loopback address.

x-environment: &environment
  NATS_NATS_HOST: 0.0.0.0
  NATS_DEBUG_ADDR: 0.0.0.0:9234
  NATS_NATS_STORE_DIR: /data
  NATS_LOG_LEVEL: warn
  NATS_EVENTS_AUTH_USERNAME: ocis
  NATS_EVENTS_AUTH_PASSWORD: ${GANNET_OCIS_PASSWORD:?set it in .env}
  GANNET_CLUSTER_ROUTES: nats://gannet-1:6222,nats://gannet-2:6222,nats://gannet-3:6222
  GANNET_CLUSTER_USER: route
  GANNET_CLUSTER_PASSWORD: ${GANNET_ROUTE_PASSWORD:?set it in .env}
  GANNET_FRONT_LISTEN: 0.0.0.0:7422
  GANNET_PROFILE: ocis
  GANNET_POLICIES: ${GANNET_POLICIES:-}
  GANNET_ADMIN_PASSWORD: ${GANNET_ADMIN_PASSWORD:-}
  # For the tools, in `docker compose exec` and `run`.
  GANNET_URL: nats://gannet-1:9233,gannet-2:9233,gannet-3:9233
  GANNET_USER: admin
  GANNET_PASSWORD: ${GANNET_ADMIN_PASSWORD:-}

x-node: &node
  image: ${GANNET_IMAGE:-localhost/gannet}
  command: [server]
  restart: unless-stopped
  stop_grace_period: 60s
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

services:
  gannet-1:
    <<: *node
    environment: {<<: *environment, GANNET_SERVER_NAME: gannet-1}
    volumes: ["gannet-1:/data"]
    ports: ["127.0.0.1:${GANNET_STATUS_PORT_1:-18221}:9234"]
  gannet-2:
    <<: *node
    environment: {<<: *environment, GANNET_SERVER_NAME: gannet-2}
    volumes: ["gannet-2:/data"]
    ports: ["127.0.0.1:${GANNET_STATUS_PORT_2:-18222}:9234"]
  gannet-3:
    <<: *node
    environment: {<<: *environment, GANNET_SERVER_NAME: gannet-3}
    volumes: ["gannet-3:/data"]
    ports: ["127.0.0.1:${GANNET_STATUS_PORT_3:-18223}:9234"]
  gannet:
    <<: *node
    environment:
      NATS_NATS_HOST: 0.0.0.0
      NATS_LOG_LEVEL: warn
      NATS_EVENTS_AUTH_USERNAME: ocis
      NATS_EVENTS_AUTH_PASSWORD: ${GANNET_OCIS_PASSWORD:?set it in .env}
      GANNET_HUB: gannet-1,gannet-2,gannet-3
      GANNET_HUB_USER: ocis
      GANNET_HUB_PASSWORD: ${GANNET_OCIS_PASSWORD:?set it in .env}

volumes:
  gannet-1:
  gannet-2:
  gannet-3:
