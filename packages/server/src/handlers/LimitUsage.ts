/**
 * The limits that fill up as a cluster ages, and that reject clients once they are full. The log and the metric
 * `chronik_limit_usage_ratio` both read this list.
 */
import { GROUPS_MAX, SHARE_PARTITIONS_MAX } from "@chronik-effect/core/group/GroupConfig.ts"
import { NAMED_RESOURCES_MAX } from "@chronik-effect/core/metadata/ConfigTarget.ts"
import { ACLS_MAX } from "@chronik-effect/core/security/Acl.ts"
import { hasExpired, TOKENS_MAX } from "@chronik-effect/core/security/Credentials.ts"
import { TRANSACTIONAL_IDS_MAX } from "@chronik-effect/core/transaction/TransactionMachine.ts"
import { Clock, Effect, HashMap, Layer } from "effect"
import { Deadlines } from "../actor/Deadlines.ts"
import { GroupCoordinator, periodically } from "../coordinator/GroupCoordinator.ts"
import { TransactionCoordinator } from "../coordinator/TransactionCoordinator.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import { type LimitUsage, Measures } from "../observe/Measures.ts"
import { PartitionStores } from "../storage/log/PartitionStores.ts"

/** The same as in the alert `ChronikLimitNear`. */
const WARNING_RATIO = 0.8
const CHECK_INTERVAL_MS = 60_000
const CHECKS_PER_WARNING = 60

/** A coordinator's limits apply to each of its partitions. */
const fullest = <M>(
  shards: ReadonlyArray<{ readonly machine: M | undefined }>,
  sizeOf: (machine: M) => number
): number => shards.reduce((most, { machine }) => Math.max(most, machine === undefined ? 0 : sizeOf(machine)), 0)

export const limitUsages = Effect.gen(function* () {
  const { producerBudget } = (yield* PartitionStores).context
  const groups = (yield* GroupCoordinator).shards()
  const transactions = (yield* TransactionCoordinator).shards()
  const image = (yield* MetadataStore).image()
  const nowMs = yield* Clock.currentTimeMillis
  const tokens = HashMap.reduce(image.delegationTokens, 0, (sum, token) => sum + Number(!hasExpired(token, nowMs)))
  const usages: ReadonlyArray<LimitUsage> = [
    [
      "producers",
      producerBudget.counted,
      producerBudget.max,
      "Reuse producers, lower producer.id.expiration.ms, or add memory."
    ],
    [
      "transactional_ids",
      fullest(transactions, ({ size }) => size),
      TRANSACTIONAL_IDS_MAX,
      "Reuse ids, or lower transactional.id.expiration.ms."
    ],
    [
      "groups",
      fullest(groups, (one) => one.groups.size),
      GROUPS_MAX,
      "Delete unused groups, or lower offsets.retention.minutes."
    ],
    ["share_groups", fullest(groups, ({ shares }) => shares.groups.size), GROUPS_MAX, "Delete unused share groups."],
    [
      "share_partitions",
      fullest(groups, ({ shares }) => shares.partitions),
      SHARE_PARTITIONS_MAX,
      "Delete unused share groups."
    ],
    ["group_configs", HashMap.size(image.groupConfigs), NAMED_RESOURCES_MAX, "Remove the configs of unused groups."],
    ["client_metrics", HashMap.size(image.clientMetrics), NAMED_RESOURCES_MAX, "Remove unused subscriptions."],
    ["acls", HashMap.size(image.acls), ACLS_MAX, "Delete unused ACLs, or use prefixed ones."],
    ["delegation_tokens", tokens, TOKENS_MAX, "Expire unused tokens."],
    ...(yield* Measures).registryLimits()
  ]
  return usages
})

/** Warns once an hour about each limit that is nearly full. */
export const layerLimitWarnings = Layer.effectDiscard(
  Effect.gen(function* () {
    const run = Effect.runSyncWith(yield* Effect.context<Effect.Services<typeof limitUsages>>())
    const quietUntil = new Map<string, number>()
    let checks = 0
    const check = (): void => {
      checks++
      for (const [limit, used, max, advice] of run(limitUsages)) {
        if (used < max * WARNING_RATIO || checks < (quietUntil.get(limit) ?? 0)) continue
        quietUntil.set(limit, checks + CHECKS_PER_WARNING)
        const usage = `The limit "${limit}" is ${Math.floor((100 * used) / max)}% full (${used} of ${max}).`
        run(Effect.logWarning(`${usage} At 100%, the node rejects requests that need more. ${advice}`))
      }
    }
    yield* periodically(yield* Deadlines, () => CHECK_INTERVAL_MS, check)
  })
)
