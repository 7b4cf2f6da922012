/** What a write knows about its topic. */

import { mayDescribeConfigs } from "@chronik-effect/client/admin/Permitted.ts"
import { topicConfigs } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { RetryMsMax } from "@chronik-effect/client/connection/Retry.ts"
import { UNFINISHED } from "@chronik-effect/core/config/TopicConfig.ts"
import { type RetentionRules, retentionRulesOf } from "@chronik-effect/core/config/TopicSettings.ts"
import type { RecordInput } from "@chronik-effect/core/record/BatchBuilder.ts"
import * as Effect from "effect/Effect"
import type * as Result from "effect/Result"
import type { Failure } from "../engine/Checks.ts"
import { UNKNOWN_LIMITS } from "./ConfigValues.ts"

/** Enough for a new topic to reach every node. The topic of a dry run may never exist. */
const RETRY_MS = 1_000

/** A record without `partition` goes where its key belongs, and one without `timestamp` gets the present time. */
export interface Written extends RecordInput {
  readonly partition?: number | undefined
}

export interface TopicRules extends RetentionRules {
  /** Whether a record's own timestamp is enough for retention to delete it. */
  readonly obeysTimestamps: boolean
}

export interface WriteTarget {
  readonly topic: string
  readonly partitions: number
  /** The partition of every record that names none. */
  readonly partition?: number | undefined
  /** From `rulesOnce`. */
  readonly rules: Effect.Effect<Result.Result<TopicRules, Failure>>
}

const rulesOf = Effect.fnUntraced(function* (
  client: KafkaClient,
  topic: string
): Effect.fn.Return<TopicRules, Failure> {
  if (!(yield* mayDescribeConfigs(client, topic)))
    return yield* Effect.fail({ message: 'That needs "describe-configs" on the topic.' })
  const configs = new Map((yield* topicConfigs(client, topic)).map(({ name, value }) => [name, value]))
  return {
    ...retentionRulesOf((name) => configs.get(name) ?? UNKNOWN_LIMITS[name] ?? ""),
    obeysTimestamps: configs.get("message.timestamp.type") !== "LogAppendTime" && configs.get(UNFINISHED) !== "keep"
  }
})

/** Returns an effect that asks the cluster on its first run. */
export const rulesOnce = (client: KafkaClient, topic: string): Effect.Effect<WriteTarget["rules"]> =>
  rulesOf(client, topic).pipe(Effect.provideService(RetryMsMax, RETRY_MS), Effect.result, Effect.cached)
