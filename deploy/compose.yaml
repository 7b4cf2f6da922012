# One node: docker compose -f deploy/compose.yaml up
# Other containers connect to kafka:29092, programs on the host to localhost:9092.
# The console is at http://localhost:9644. It asks for the key that the node has generated:
#   docker compose -f deploy/compose.yaml exec kafka cat /var/lib/kafka/data/admin.key
services:
  kafka:
    build: ..
    restart: unless-stopped
    stop_grace_period: 30s
    ports: ["127.0.0.1:9092:9092", "127.0.0.1:9644:9644"]
    volumes: ["data:/var/lib/kafka/data"]
    environment:
      KAFKA_LISTENERS: INSIDE://:29092,HOST://:9092
      KAFKA_ADVERTISED_LISTENERS: INSIDE://kafka:29092,HOST://localhost:9092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INSIDE:PLAINTEXT,HOST:PLAINTEXT
      CHRONIK_ADMIN_HOST: 0.0.0.0
      # For topics, users and ACLs from a file (docs/apply.md), add it to the volumes:
      # CHRONIK_APPLY: /etc/kafka.yaml
    # For a continuous backup (docs/backup.md), a file with CHRONIK_ARCHIVE, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY:
    # env_file: archive.env
volumes:
  data: {}
