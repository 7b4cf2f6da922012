# The package has no native code, so one build serves every architecture. The default is for old builders without BUILDPLATFORM.
FROM --platform=${BUILDPLATFORM:-linux/amd64} node:26-slim AS build
WORKDIR /src
COPY . .
RUN npm ci --no-audit --no-fund && npm pack --ignore-scripts --pack-destination /tmp
RUN npm install --global --prefix /out --offline --no-audit --no-fund /tmp/chronik-effect-*.tgz
RUN mkdir -p -m 775 /volumes/kafka/data /volumes/bitnami/kafka

# This stage runs no command, so building it for another architecture needs no emulator.
FROM node:26-slim
LABEL org.opencontainers.image.title="chronik-effect" \
  org.opencontainers.image.description="A Kafka-compatible broker" \
  org.opencontainers.image.licenses="Apache-2.0"
COPY --from=build /out /usr/local
# The data directories of Kafka's images. A new volume inherits its owner and mode from its mount point.
# An arbitrary user ID, as OpenShift assigns, is in group 0.
COPY --from=build --chown=1000:0 /volumes/kafka /var/lib/kafka
COPY --from=build --chown=1000:0 /volumes/bitnami /bitnami
# Numeric, so that Kubernetes can verify runAsNonRoot.
USER 1000:1000
VOLUME /var/lib/kafka/data
# Compose files often give 9094, the usual admin port, to a Kafka listener.
ENV CHRONIK_ADMIN_PORT=9644 CHRONIK_ADMIN=127.0.0.1:9644 CHRONIK_LOG_FORMAT=json
EXPOSE 9092 8081
HEALTHCHECK --interval=10s --timeout=5s --start-period=60s \
  CMD ["node", "-e", "fetch(`http://127.0.0.1:${process.env.CHRONIK_ADMIN_PORT}/ready`).then((response) => process.exit(response.ok ? 0 : 1))"]
ENTRYPOINT ["chronik-effect", "serve", "--kafka-env"]
