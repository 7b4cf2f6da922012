/**
 * The limits that fill up as a cluster ages, and that reject clients once they are full. The log, the health report
 * and the metric `chronik_limit_usage_ratio` all read this list.
 */

import { conditionOf } from "@chronik-effect/core/conditions/Conditions.ts"
import { GROUPS_ADVICE, GROUPS_MAX, SHARE_PARTITIONS_MAX } from "@chronik-effect/core/group/model/GroupConfig.ts"
import {
  GROUP_CONFIGS_ADVICE,
  NAMED_RESOURCES_MAX,
  SUBSCRIPTIONS_ADVICE
} from "@chronik-effect/core/metadata/ConfigTarget.ts"
import { ACLS_MAX } from "@chronik-effect/core/security/Acl.ts"
import { hasExpired, TOKENS_MAX } from "@chronik-effect/core/security/Credentials.ts"
import { TRANSACTIONAL_IDS_MAX } from "@chronik-effect/core/transaction/TransactionMachine.ts"
import { MEMORY } from "@chronik-effect/platform/memory/MemoryBudgets.ts"
import { heapBytesMax } from "@chronik-effect/platform/runtime/Host.ts"
import { Clock, Effect, HashMap, Layer } from "effect"
import { Deadlines } from "../../actor/Deadlines.ts"
import { GroupCoordinator, periodically } from "../../coordinator/GroupCoordinator.ts"
import { TransactionCoordinator } from "../../coordinator/TransactionCoordinator.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import { KafkaListener } from "../../network/KafkaListener.ts"
import { type LimitUsage, Measures } from "../../observe/Measures.ts"
import { deriveConditions, type WarningReason } from "../../observe/NodeHealth.ts"
import { producerUsage } from "../../storage/cleaning/IdleProducers.ts"
import { PartitionStores } from "../../storage/log/PartitionStores.ts"

/** The same as in the alert `ChronikLimitNear`. */
const WARNING_RATIO = 0.8
const CHECK_INTERVAL_MS = 60_000
const CHECKS_PER_WARNING = 60
const TRANSACTIONAL_ID_BYTES = 600

/** A coordinator's limits apply to each of its partitions. */
const fullest = <M>(
  shards: ReadonlyArray<{ readonly machine: M | undefined }>,
  sizeOf: (machine: M) => number
): number => shards.reduce((most, { machine }) => Math.max(most, machine === undefined ? 0 : sizeOf(machine)), 0)

export const limitUsages = Effect.gen(function* () {
  const groups = (yield* GroupCoordinator).shards()
  const transactions = (yield* TransactionCoordinator).shards()
  const image = (yield* MetadataStore).image()
  const nowMs = yield* Clock.currentTimeMillis
  const tokens = HashMap.reduce(image.delegationTokens, 0, (sum, token) => sum + Number(!hasExpired(token, nowMs)))
  const registry = (yield* Measures).registryLimits()
  const stateBytes =
    groups.reduce((sum, { machine }) => sum + (machine?.memoryBytes ?? 0), 0) +
    transactions.reduce((sum, { machine }) => sum + (machine?.size ?? 0) * TRANSACTIONAL_ID_BYTES, 0) +
    (registry.find(([limit]) => limit === "schema_bytes")?.[1] ?? 0)
  const usages: ReadonlyArray<LimitUsage> = [
    [
      "memory",
      stateBytes,
      Math.min(MEMORY.storedStateBytes, heapBytesMax() / 2),
      `It counts the bytes of groups, transactional ids and schemas. Add memory, or reuse ids. ${GROUPS_ADVICE}`
    ],
    producerUsage(yield* PartitionStores),
    [
      "transactional_ids",
      fullest(transactions, ({ size }) => size),
      TRANSACTIONAL_IDS_MAX,
      "Reuse ids, or restart the nodes with a lower transactional.id.expiration.ms."
    ],
    [
      "groups",
      fullest(groups, (one) => one.groups.size),
      GROUPS_MAX,
      "Reuse group ids and delete unused groups, or restart the nodes with a lower offsets.retention.minutes. " +
        "Any group that is inactive for that long loses its offsets."
    ],
    ["share_groups", fullest(groups, ({ shares }) => shares.groups.size), GROUPS_MAX, GROUPS_ADVICE],
    ["share_partitions", fullest(groups, ({ shares }) => shares.partitions), SHARE_PARTITIONS_MAX, GROUPS_ADVICE],
    ["group_configs", HashMap.size(image.groupConfigs), NAMED_RESOURCES_MAX, GROUP_CONFIGS_ADVICE],
    ["client_metrics", HashMap.size(image.clientMetrics), NAMED_RESOURCES_MAX, SUBSCRIPTIONS_ADVICE],
    ["acls", HashMap.size(image.acls), ACLS_MAX, "Delete unused ACLs, or use prefixed ones."],
    ["delegation_tokens", tokens, TOKENS_MAX, "Expire unused tokens."],
    (yield* KafkaListener).usage(),
    ...registry
  ]
  return usages
})

const isNearlyFull = ([, used, max]: LimitUsage): boolean => used >= max * WARNING_RATIO

const reasonOf = ([limit, used, max, advice]: LimitUsage): WarningReason => ({
  _tag: "limit-nearly-full",
  limit,
  used,
  max,
  advice
})

/** Adds each limit that is nearly full to the health report, and logs it once an hour. */
export const layerLimitWarnings = Layer.effectDiscard(
  Effect.gen(function* () {
    const run = Effect.runSyncWith(yield* Effect.context<Effect.Services<typeof limitUsages>>())
    yield* deriveConditions(() => run(limitUsages).filter(isNearlyFull).map(reasonOf))
    const quietUntil = new Map<string, number>()
    let checks = 0
    const check = (): void => {
      checks++
      for (const usage of run(limitUsages).filter(isNearlyFull)) {
        const [limit] = usage
        if (checks < (quietUntil.get(limit) ?? 0)) continue
        quietUntil.set(limit, checks + CHECKS_PER_WARNING)
        run(Effect.logWarning(conditionOf(reasonOf(usage)).message))
      }
    }
    yield* periodically(yield* Deadlines, () => CHECK_INTERVAL_MS, check)
  })
)
