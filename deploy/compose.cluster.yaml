# Three nodes: docker compose -f deploy/compose.cluster.yaml up
# Other containers connect to kafka-1:29092, programs on the host to localhost:19092.
# For development only: neither clients nor nodes authenticate. The nodes' port, 9093, is not published.
# If you add logins, also mount a secret, and name it in CHRONIK_CLUSTER_SECRET_FILE (docs/security.md).
# The console is at http://localhost:19644. It asks for the key that its node has generated:
#   docker compose -f deploy/compose.cluster.yaml exec kafka-1 cat /var/lib/kafka/data/admin.key
x-node: &node
  build: ..
  restart: unless-stopped
  stop_grace_period: 30s
x-cluster: &cluster
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka-1:9093,2@kafka-2:9093,3@kafka-3:9093
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_LISTENERS: INSIDE://:29092,HOST://:9092,CONTROLLER://:9093
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INSIDE:PLAINTEXT,HOST:PLAINTEXT,CONTROLLER:PLAINTEXT
  KAFKA_DEFAULT_REPLICATION_FACTOR: 3
  KAFKA_MIN_INSYNC_REPLICAS: 2
  CHRONIK_ADMIN_HOST: 0.0.0.0
services:
  kafka-1:
    <<: *node
    ports: ["127.0.0.1:19092:9092", "127.0.0.1:19644:9644"]
    volumes: ["data-1:/var/lib/kafka/data"]
    environment:
      <<: *cluster
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: INSIDE://kafka-1:29092,HOST://localhost:19092
  kafka-2:
    <<: *node
    ports: ["127.0.0.1:19093:9092", "127.0.0.1:19645:9644"]
    volumes: ["data-2:/var/lib/kafka/data"]
    environment:
      <<: *cluster
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: INSIDE://kafka-2:29092,HOST://localhost:19093
  kafka-3:
    <<: *node
    ports: ["127.0.0.1:19094:9092", "127.0.0.1:19646:9644"]
    volumes: ["data-3:/var/lib/kafka/data"]
    environment:
      <<: *cluster
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: INSIDE://kafka-3:29092,HOST://localhost:19094
volumes:
  data-1: {}
  data-2: {}
  data-3: {}
