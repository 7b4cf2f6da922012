/**
 * The broker configs that only Apache Kafka has. A node stores such a config if a client sets it, but never reads it.
 * The definitions serve only to describe it as Kafka would: without a type, its value would count as a secret.
 */
import { type ConfigDefinition, type ConfigType, define, definitionTable, KAFKA, noEffect } from "./ConfigDefinition.ts"

/** Parses lists of `name` or `name=default`. A default is given only if Kafka can list it beside a dynamic value. */
const tableOf = (lists: Partial<Record<ConfigType, string>>): ReadonlyMap<string, ConfigDefinition> =>
  definitionTable(
    Object.entries(lists).flatMap(([type, list]) =>
      list.split(/\s+/).map((word) => {
        const [name = "", fallback = null] = word.split("=")
        return define(name, type as ConfigType, fallback, noEffect("It configures a part of Apache Kafka."), KAFKA)
      })
    )
  )

/** The configs that Kafka always lists. */
export const KAFKA_LISTED_CONFIGS = tableOf({
  boolean: `controller.quorum.auto.join.enable follower.fetch.last.tiered.offset.enable=false
    remote.log.storage.system.enable sasl.oauthbearer.assertion.claim.jti.include`,
  class: `alter.config.policy.class.name client.quota.callback.class create.topic.policy.class.name
    group.streams.topology.description.plugin.class
    principal.builder.class=org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder
    sasl.client.callback.handler.class sasl.login.callback.handler.class sasl.login.class
    sasl.oauthbearer.jwt.retriever.class sasl.oauthbearer.jwt.validator.class sasl.server.callback.handler.class
    ssl.engine.factory.class`,
  double: `sasl.kerberos.ticket.renew.jitter=0.05 sasl.kerberos.ticket.renew.window.factor=0.8
    sasl.login.refresh.window.factor=0.8 sasl.login.refresh.window.jitter=0.05`,
  int: `controller.quorum.append.linger.ms controller.quorum.election.backoff.max.ms
    controller.quorum.election.timeout.ms controller.quorum.fetch.max.bytes
    controller.quorum.fetch.snapshot.max.bytes controller.quorum.fetch.timeout.ms
    controller.quorum.request.timeout.ms controller.quorum.retry.backoff.ms controller.socket.timeout.ms
    group.streams.assignment.interval.ms=1000 group.streams.heartbeat.interval.ms
    group.streams.initial.rebalance.delay.ms group.streams.max.assignment.interval.ms
    group.streams.max.heartbeat.interval.ms group.streams.max.session.timeout.ms group.streams.max.size
    group.streams.max.standby.replicas group.streams.min.assignment.interval.ms
    group.streams.min.heartbeat.interval.ms group.streams.min.session.timeout.ms group.streams.num.standby.replicas
    group.streams.session.timeout.ms initial.broker.registration.timeout.ms kafka.metrics.polling.interval.secs
    metadata.log.segment.bytes metadata.max.idle.interval.ms metrics.num.samples remote.fetch.max.wait.ms=500
    remote.log.manager.copier.thread.pool.size=10 remote.log.manager.copy.quota.window.num
    remote.log.manager.copy.quota.window.size.seconds remote.log.manager.expiration.thread.pool.size=10
    remote.log.manager.fetch.quota.window.num remote.log.manager.fetch.quota.window.size.seconds
    remote.log.manager.follower.thread.pool.size=2 remote.log.manager.thread.pool.size
    remote.log.metadata.custom.metadata.max.bytes remote.log.reader.max.pending.tasks remote.log.reader.threads=10
    sasl.login.connect.timeout.ms sasl.login.read.timeout.ms sasl.oauthbearer.assertion.claim.exp.seconds
    sasl.oauthbearer.assertion.claim.nbf.seconds share.coordinator.append.linger.ms
    share.coordinator.cached.buffer.max.bytes=1048588 share.coordinator.load.buffer.size
    share.coordinator.snapshot.update.records.per.snapshot share.coordinator.state.topic.compression.codec
    share.coordinator.state.topic.num.partitions share.coordinator.state.topic.segment.bytes
    share.coordinator.threads share.coordinator.write.timeout.ms share.fetch.purgatory.purge.interval.requests
    telemetry.max.bytes`,
  list: `config.providers= controller.quorum.bootstrap.servers controller.quorum.voters cordoned.log.dirs=
    early.start.listeners group.streams.assignors group.streams.rack.aware.assignment.tags kafka.metrics.reporters
    metric.reporters=org.apache.kafka.common.metrics.JmxReporter sasl.kerberos.principal.to.local.rules=DEFAULT`,
  long: `log.remote.copy.lag.bytes=-1 log.remote.copy.lag.ms=0 metadata.log.max.snapshot.interval.ms
    metadata.log.segment.ms metadata.max.retention.bytes metadata.max.retention.ms metrics.sample.window.ms
    remote.list.offsets.request.timeout.ms=30000 remote.log.index.file.cache.total.size.bytes=1073741824
    remote.log.manager.copy.max.bytes.per.second=9223372036854775807
    remote.log.manager.fetch.max.bytes.per.second=9223372036854775807 remote.log.manager.task.interval.ms
    sasl.kerberos.min.time.before.relogin=60000 sasl.login.retry.backoff.max.ms sasl.login.retry.backoff.ms
    sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms sasl.oauthbearer.jwks.endpoint.retry.backoff.ms
    socket.connection.setup.timeout.max.ms socket.connection.setup.timeout.ms`,
  password: `sasl.oauthbearer.assertion.private.key.passphrase sasl.oauthbearer.client.credentials.client.secret`,
  short: `sasl.login.refresh.buffer.seconds=300 sasl.login.refresh.min.period.seconds=60
    share.coordinator.state.topic.min.isr share.coordinator.state.topic.replication.factor`,
  string: `metadata.log.dir metrics.recording.level remote.log.metadata.manager.class.name
    remote.log.metadata.manager.class.path remote.log.metadata.manager.impl.prefix
    remote.log.metadata.manager.listener.name remote.log.storage.manager.class.name
    remote.log.storage.manager.class.path remote.log.storage.manager.impl.prefix
    sasl.kerberos.kinit.cmd=/usr/bin/kinit sasl.kerberos.service.name sasl.mechanism.controller.protocol
    sasl.mechanism.inter.broker.protocol=GSSAPI sasl.oauthbearer.assertion.algorithm
    sasl.oauthbearer.assertion.claim.aud sasl.oauthbearer.assertion.claim.iss sasl.oauthbearer.assertion.claim.sub
    sasl.oauthbearer.assertion.file sasl.oauthbearer.assertion.private.key.file
    sasl.oauthbearer.assertion.template.file sasl.oauthbearer.client.credentials.client.id sasl.oauthbearer.scope
    sasl.oauthbearer.scope.claim.name sasl.oauthbearer.token.endpoint.url security.providers
    ssl.keymanager.algorithm=SunX509 ssl.protocol=TLSv1.3 ssl.provider ssl.secure.random.implementation
    ssl.trustmanager.algorithm=PKIX`
})

/** The configs that Kafka lists only once they are set. */
const KAFKA_UNLISTED_CONFIGS = tableOf({
  boolean: `group.consumer.assignor.offload.enable=true group.share.assignor.offload.enable=true
    group.streams.assignor.offload.enable=true unstable.api.versions.enable unstable.feature.versions.enable`,
  double: "remote.log.manager.task.retry.jitter",
  int: `group.consumer.regex.refresh.interval.ms group.share.initialize.retry.interval.ms
    group.streams.max.warmup.replicas group.streams.min.task.offset.interval.ms group.streams.num.warmup.replicas
    group.streams.task.offset.interval.ms internal.metadata.log.segment.bytes
    internal.metadata.max.batch.size.in.bytes producer.id.expiration.check.interval.ms
    share.coordinator.cold.partition.snapshot.interval.ms share.coordinator.state.topic.prune.interval.ms`,
  long: `controller.performance.always.log.threshold.ms controller.performance.sample.period.ms
    group.streams.acceptable.recovery.lag internal.metadata.delete.delay.millis log.initial.task.delay.ms
    remote.log.index.file.cache.ttl.ms remote.log.manager.task.retry.backoff.max.ms
    remote.log.manager.task.retry.backoff.ms replica.alter.log.dirs.io.max.bytes.per.second
    server.max.startup.time.ms unclean.leader.election.interval.ms`,
  string: `group.share.dlq.manager.class.name group.share.persister.class.name`
})

export const kafkaOnlyOf = (name: string): ConfigDefinition | undefined =>
  KAFKA_LISTED_CONFIGS.get(name) ?? KAFKA_UNLISTED_CONFIGS.get(name)
