/** Stands in for the configs that a source does not report, with values that delete nothing. */

import { seesWhole } from "@chronik-effect/client/admin/Visibility.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import { IMPORT_SOURCE } from "@chronik-effect/core/config/TopicConfig.ts"
import * as Effect from "effect/Effect"
import { hasPolicy } from "../../backup/Manifest.ts"
import { type Configs, readConfigs, type TopicConfigs } from "../../import/TopicRequests.ts"
import type { Mirror, Topics } from "../state/Mirror.ts"
import { type MirrorReason, named } from "../state/MirrorReason.ts"

const POLICY = "cleanup.policy"
const RETENTION = "retention.ms"

const isComplete = ({ all }: TopicConfigs): boolean => POLICY in all && RETENTION in all

export const mayBeCompacted = ({ all }: TopicConfigs): boolean => !(POLICY in all) || hasPolicy(all, "compact")

/** `current` has the configs that are set on the copy. They stay, unless the source is known to differ. */
export function withStandIns(source: TopicConfigs, current: Configs): TopicConfigs {
  if (isComplete(source)) return source
  // Without the policy, a reported retention says nothing, because it does not apply to a compacted topic.
  const values: Configs = {
    [RETENTION]: "-1",
    ...(POLICY in source.all ? {} : { [POLICY]: "delete", "retention.bytes": "-1" })
  }
  const kept = Object.entries(current).filter(
    ([name]) => name !== IMPORT_SOURCE && (name in values || !(name in source.all))
  )
  const added: Configs = { ...values, ...Object.fromEntries(kept) }
  return { all: { ...source.all, ...added }, own: { ...source.own, ...added } }
}

/** Says what the source does not report about the mirrored topics, or about those that the plan expects. */
export const topicUnknowns = Effect.fnUntraced(function* (
  { source, wantsTopic, namesItsTopics = false }: Mirror,
  known: Topics | undefined
): Effect.fn.Return<ReadonlyArray<MirrorReason>, ClientError> {
  const topics =
    known?.mirrored ??
    (yield* source.retry(() => source.metadata(null))).topics.flatMap(({ name, topicId, isInternal, errorCode }) =>
      name !== null && !isInternal && !errorCode && wantsTopic(name, false) ? { name, sourceId: topicId } : []
    )
  const names = topics.map(({ name }) => name)
  const configsOf = yield* readConfigs(source, names, [POLICY, RETENTION])
  const incomplete = names.filter((name) => {
    const configs = configsOf(name)
    return typeof configs !== "string" && !isComplete(configs)
  })
  return [
    ...(namesItsTopics || (yield* seesWhole(source, "topics")) ? [] : [{ _tag: "source-may-hide-topics" } as const]),
    ...named("retention-unknown", incomplete),
    ...(topics.some(({ sourceId }) => sourceId === ZERO_UUID) ? [{ _tag: "no-topic-ids" } as const] : [])
  ]
})
