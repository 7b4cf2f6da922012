FROM node:26-slim AS build
WORKDIR /src
COPY . .
RUN npm ci --no-audit --no-fund && npm pack --ignore-scripts --pack-destination /tmp

FROM node:26-slim
COPY --from=build /tmp/chronik-effect-*.tgz /tmp/
RUN npm install --global --prefix /usr/local --offline --no-audit --no-fund /tmp/chronik-effect-*.tgz \
  && rm /tmp/chronik-effect-*.tgz
# The data directories of Kafka's images. A new volume inherits its owner from its mount point.
RUN mkdir -p /var/lib/kafka/data /bitnami/kafka && chown 1000:1000 /var/lib/kafka/data /bitnami/kafka
# Numeric, so that Kubernetes can verify runAsNonRoot.
USER 1000:1000
VOLUME /var/lib/kafka/data
# Compose files often give 9094, the usual admin port, to a Kafka listener.
ENV CHRONIK_ADMIN_PORT=9644 CHRONIK_ADMIN=127.0.0.1:9644 CHRONIK_LOG_FORMAT=json
EXPOSE 9092 8081
HEALTHCHECK --interval=10s --timeout=5s --start-period=60s \
  CMD ["node", "-e", "fetch(`http://127.0.0.1:${process.env.CHRONIK_ADMIN_PORT}/ready`).then((response) => process.exit(response.ok ? 0 : 1))"]
ENTRYPOINT ["chronik-effect", "serve", "--kafka-env"]
