# One node: docker compose -f deploy/compose.yaml up
# Other containers connect to kafka:29092, programs on the host to localhost:9092.
services:
  kafka:
    build: ..
    ports: ["127.0.0.1:9092:9092"]
    volumes: ["data:/var/lib/kafka/data"]
    environment:
      KAFKA_LISTENERS: INSIDE://:29092,HOST://:9092
      KAFKA_ADVERTISED_LISTENERS: INSIDE://kafka:29092,HOST://localhost:9092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INSIDE:PLAINTEXT,HOST:PLAINTEXT
volumes:
  data: {}
