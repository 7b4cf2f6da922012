/**
 * The configs that the previous release can store. A new config needs a format above `RELEASED_FORMAT`. After a release,
 * raise that number, and add the release's new configs with the first format 0.
 */
export const RELEASED_FORMAT = 20

export const RELEASED_CONFIGS: ReadonlyArray<readonly [firstFormat: number, table: string, names: string]> = [
  [
    0,
    "broker",
    `background.threads compression.gzip.level compression.lz4.level compression.type compression.zstd.level
      errors.deadletterqueue.auto.create.topics.enable errors.deadletterqueue.topic.name.prefix
      group.consumer.assignment.interval.ms group.coordinator.cached.buffer.max.bytes
      group.share.assignment.interval.ms log.cleaner.backoff.ms log.cleaner.dedupe.buffer.size
      log.cleaner.delete.retention.ms log.cleaner.io.buffer.load.factor log.cleaner.io.buffer.size
      log.cleaner.io.max.bytes.per.second log.cleaner.max.compaction.lag.ms log.cleaner.min.cleanable.ratio
      log.cleaner.min.compaction.lag.ms log.cleaner.threads log.cleanup.policy log.flush.interval.messages
      log.flush.interval.ms log.index.interval.bytes log.index.size.max.bytes log.local.retention.bytes
      log.local.retention.ms log.message.timestamp.after.max.ms log.message.timestamp.before.max.ms
      log.message.timestamp.type log.preallocate log.retention.bytes log.retention.ms log.roll.jitter.ms log.roll.ms
      log.scrub.bytes.per.second log.scrub.interval.ms log.segment.bytes log.segment.delete.delay.ms
      max.connection.creation.rate max.connections max.connections.per.ip max.connections.per.ip.overrides
      message.max.bytes min.insync.replicas num.io.threads num.network.threads num.recovery.threads.per.data.dir
      num.replica.fetchers producer.id.expiration.ms sasl.enabled.mechanisms sasl.jaas.config ssl.cipher.suites
      ssl.client.auth ssl.enabled.protocols ssl.endpoint.identification.algorithm ssl.key.password
      ssl.keystore.certificate.chain ssl.keystore.key ssl.keystore.location ssl.keystore.password ssl.keystore.type
      ssl.truststore.certificates ssl.truststore.location ssl.truststore.password ssl.truststore.type
      transaction.partition.verification.enable unclean.leader.election.enable`
  ],
  [
    0,
    "group",
    `consumer.assignment.interval.ms consumer.heartbeat.interval.ms consumer.session.timeout.ms
      errors.deadletterqueue.copy.record.enable errors.deadletterqueue.topic.name share.assignment.interval.ms
      share.auto.offset.reset share.delivery.count.limit share.heartbeat.interval.ms share.isolation.level
      share.partition.max.record.locks share.record.lock.duration.ms share.renew.acknowledge.enable
      share.session.timeout.ms`
  ],
  [0, "metrics", `interval.ms match metrics`],
  [0, "throttle", `follower.replication.throttled.rate leader.replication.throttled.rate`],
  [
    0,
    "topic",
    `cleanup.policy compression.gzip.level compression.lz4.level compression.type compression.zstd.level
      confluent.key.schema.validation confluent.value.schema.validation delete.retention.ms
      errors.deadletterqueue.group.enable file.delete.delay.ms flush.messages flush.ms
      follower.replication.throttled.replicas import.source index.interval.bytes
      leader.replication.throttled.replicas local.retention.bytes local.retention.ms max.compaction.lag.ms
      max.message.bytes message.timestamp.after.max.ms message.timestamp.before.max.ms message.timestamp.type
      min.cleanable.dirty.ratio min.compaction.lag.ms min.insync.replicas preallocate remote.log.copy.disable
      remote.log.delete.on.disable remote.storage.enable retention.bytes retention.ms segment.bytes
      segment.index.bytes segment.jitter.ms segment.ms unclean.leader.election.enable`
  ],
  [0, "broker", `max.decompressed.message.bytes`],
  [0, "group", `max.record.wait.ms`],
  [
    0,
    "topic",
    `max.decompressed.message.bytes remote.copy.lag.bytes remote.copy.lag.ms remote.log.skip.damaged retention.unfinished`
  ]
]
