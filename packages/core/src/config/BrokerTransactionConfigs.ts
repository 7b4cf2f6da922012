/**
 * Broker configs for transactions and idempotent producers.
 */
import { CLUSTER_WIDE, type ConfigDefinition, define, KAFKA, noEffect, OWN } from "./ConfigDefinition.ts"

const MIB = 1024 * 1024

export const TRANSACTION_CONFIGS: ReadonlyArray<ConfigDefinition> = [
  define("transaction.max.timeout.ms", "int", 900_000, "The maximum transaction timeout that a producer can request.", {
    ...KAFKA,
    min: 1
  }),
  define(
    "transaction.state.log.num.partitions",
    "int",
    50,
    "The number of partitions of __transaction_state. It is fixed when the topic is created.",
    { ...KAFKA, min: 1 }
  ),
  define(
    "transaction.state.log.replication.factor",
    "short",
    1,
    "The replication factor with which __transaction_state is created.",
    { ...KAFKA, min: 1 }
  ),
  define("transaction.state.log.min.isr", "int", 1, "The min.insync.replicas value for __transaction_state.", {
    ...KAFKA,
    min: 1
  }),
  define("transaction.state.log.segment.bytes", "int", 100 * MIB, "The segment.bytes value for __transaction_state.", {
    ...KAFKA,
    min: 1
  }),
  define(
    "transaction.abort.timed.out.transaction.cleanup.interval.ms",
    "int",
    10_000,
    "How often the coordinator aborts transactions that have timed out.",
    { ...KAFKA, min: 1 }
  ),
  define(
    "transactional.id.expiration.ms",
    "int",
    604_800_000,
    "How long the coordinator retains an unused transactional id.",
    { ...KAFKA, min: 1 }
  ),
  define(
    "transaction.partition.verification.enable",
    "boolean",
    true,
    "Whether the leader verifies with the coordinator that a partition is part of the transaction before it " +
      "accepts the first batch. Applies to producers that predate transactions v2 (KIP-890).",
    { ...KAFKA, ...CLUSTER_WIDE }
  ),
  define(
    "producer.id.expiration.ms",
    "int",
    86_400_000,
    "How long a partition retains the state of an idle idempotent producer.",
    { ...KAFKA, min: 1, ...CLUSTER_WIDE }
  ),
  define(
    "producer.id.min.idle.ms",
    "int",
    900_000,
    "How long an idempotent producer must be idle before a node that has too many may forget it. Keep it above the " +
      "producers' delivery.timeout.ms, or a retry can be stored twice.",
    { ...OWN, min: 1 }
  ),
  define("transaction.state.log.load.buffer.size", "int", 5 * MIB, noEffect(), { ...KAFKA, min: 1 }),
  define(
    "transaction.remove.expired.transaction.cleanup.interval.ms",
    "int",
    3_600_000,
    "How often the coordinator checks for expired transactional ids.",
    { ...KAFKA, min: 1 }
  ),
  define("add.partitions.to.txn.retry.backoff.ms", "int", 20, noEffect(), { ...KAFKA, min: 1 }),
  define("add.partitions.to.txn.retry.backoff.max.ms", "int", 100, noEffect(), { ...KAFKA, min: 0 }),
  define("transaction.two.phase.commit.enable", "boolean", false, noEffect(), KAFKA)
]
