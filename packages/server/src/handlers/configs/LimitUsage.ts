/**
 * The limits that fill up as a cluster ages, and that reject clients once they are full. The log, the health report
 * and the metric `chronik_limit_usage_ratio` all read this list.
 */

import { conditionOf } from "@chronik-effect/core/conditions/Conditions.ts"
import { LIMIT_CONFIG, type MemoryAccount } from "@chronik-effect/core/memory/MemoryAccount.ts"
import { KIND_NAMES, STATE_KINDS, type StateKind } from "@chronik-effect/core/memory/StateKinds.ts"
import {
  GROUP_CONFIGS_ADVICE,
  NAMED_RESOURCES_MAX,
  SUBSCRIPTIONS_ADVICE
} from "@chronik-effect/core/metadata/ConfigTarget.ts"
import { ACLS_MAX } from "@chronik-effect/core/security/Acl.ts"
import { hasExpired, TOKENS_MAX } from "@chronik-effect/core/security/Credentials.ts"
import { sizeText } from "@chronik-effect/core/text/Units.ts"
import { Clock, Effect, HashMap, Layer } from "effect"
import { Deadlines } from "../../actor/Deadlines.ts"
import { periodically } from "../../coordinator/GroupCoordinator.ts"
import { StoredState } from "../../memory/StoredState.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import { KafkaListener } from "../../network/KafkaListener.ts"
import type { LimitUsage } from "../../observe/Measures.ts"
import { deriveConditions, type WarningReason } from "../../observe/NodeHealth.ts"
import { producerUsage } from "../../storage/cleaning/IdleProducers.ts"
import { PartitionStores } from "../../storage/log/PartitionStores.ts"

/** The same as in the alert `ChronikLimitNear`. */
const WARNING_RATIO = 0.8
const CHECK_INTERVAL_MS = 60_000
const CHECKS_PER_WARNING = 60

const FETCHES_ADVICE =
  "Further consumers get new records only after their maximum wait. Close the consumers that an application has leaked, " +
  "or give the node more memory."

/** Names the kind that fills the account, who has recently added most to it, and how to make room. */
const memoryAdvice = ({ adders }: MemoryAccount, charged: Record<StateKind, number>): string => {
  const kind = KIND_NAMES.reduce((most, one) => (charged[one] > charged[most] ? one : most))
  const { noun, advice } = STATE_KINDS[kind]
  const adder = adders.largest(kind)
  return (
    `Most of it holds ${noun} (${sizeText(charged[kind])}). ` +
    (adder === undefined ? "" : `Recently, ${adder} has added the most. `) +
    `${advice} Or give the node more memory. The config ${LIMIT_CONFIG} sets the limit.`
  )
}

/** The limits that raise a condition. */
const enforcedLimits = Effect.gen(function* () {
  const { account, fetchTargets } = yield* StoredState
  const image = (yield* MetadataStore).image()
  const nowMs = yield* Clock.currentTimeMillis
  const tokens = HashMap.reduce(image.delegationTokens, 0, (sum, token) => sum + Number(!hasExpired(token, nowMs)))
  const usages: ReadonlyArray<LimitUsage> = [
    ["memory", account.chargedBytes, account.limitBytes, memoryAdvice(account, account.chargedByKind())],
    producerUsage(yield* PartitionStores),
    ["fetch_partitions", fetchTargets.used(), fetchTargets.max, FETCHES_ADVICE],
    ["group_configs", HashMap.size(image.groupConfigs), NAMED_RESOURCES_MAX, GROUP_CONFIGS_ADVICE],
    ["client_metrics", HashMap.size(image.clientMetrics), NAMED_RESOURCES_MAX, SUBSCRIPTIONS_ADVICE],
    ["acls", HashMap.size(image.acls), ACLS_MAX, "Delete unused ACLs, or use prefixed ones."],
    ["delegation_tokens", tokens, TOKENS_MAX, "Expire unused tokens."],
    (yield* KafkaListener).usage()
  ]
  return usages
})

/** The used share of each limit, and each kind's share of the limit "memory". ACLs have both, and show the higher one. */
export const limitRatios = Effect.gen(function* () {
  const { account } = yield* StoredState
  const ratios = new Map((yield* enforcedLimits).map(([limit, used, max]) => [limit, used / max]))
  for (const [kind, bytes] of Object.entries(account.chargedByKind()))
    ratios.set(kind, Math.max(ratios.get(kind) ?? 0, bytes / account.limitBytes))
  return ratios as ReadonlyMap<string, number>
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
    const run = Effect.runSyncWith(yield* Effect.context<Effect.Services<typeof enforcedLimits>>())
    yield* deriveConditions(() => run(enforcedLimits).filter(isNearlyFull).map(reasonOf))
    const quietUntil = new Map<string, number>()
    let checks = 0
    const check = (): void => {
      checks++
      for (const usage of run(enforcedLimits).filter(isNearlyFull)) {
        const [limit] = usage
        if (checks < (quietUntil.get(limit) ?? 0)) continue
        quietUntil.set(limit, checks + CHECKS_PER_WARNING)
        run(Effect.logWarning(conditionOf(reasonOf(usage)).message))
      }
    }
    yield* periodically(yield* Deadlines, () => CHECK_INTERVAL_MS, check)
  })
)
