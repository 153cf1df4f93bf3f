# Three Gannet nodes in place of the nats service of ocis or OpenCloud. deploy/docs/containers.md tells how to use it.
# No port is published: the nodes are reachable from the project's network only.

x-environment: &environment
  NATS_NATS_HOST: 0.0.0.0
  NATS_NATS_STORE_DIR: /data
  NATS_LOG_LEVEL: warn
  NATS_EVENTS_AUTH_USERNAME: ocis
  NATS_EVENTS_AUTH_PASSWORD: ${GANNET_OCIS_PASSWORD:?set it in .env}
  GANNET_CLUSTER_ROUTES: nats://gannet-1:6222,nats://gannet-2:6222,nats://gannet-3:6222
  GANNET_CLUSTER_USER: route
  GANNET_CLUSTER_PASSWORD: ${GANNET_ROUTE_PASSWORD:?set it in .env}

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
  gannet-2:
    <<: *node
    environment: {<<: *environment, GANNET_SERVER_NAME: gannet-2}
    volumes: ["gannet-2:/data"]
  gannet-3:
    <<: *node
    environment: {<<: *environment, GANNET_SERVER_NAME: gannet-3}
    volumes: ["gannet-3:/data"]

volumes:
  gannet-1:
  gannet-2:
  gannet-3:
