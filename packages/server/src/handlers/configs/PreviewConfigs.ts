/**
 * PreviewConfigs (private): replays a change of configs on a copy of the metadata, and asks retention and the cleaner
 * what they would then do to this node's replicas.
 */
import { topicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import { ConfigOp } from "@chronik-effect/core/metadata/Command.ts"
import { decideAlterConfigs } from "@chronik-effect/core/metadata/DecideConfigs.ts"
import { replay } from "@chronik-effect/core/metadata/Replay.ts"
import { configIn } from "@chronik-effect/core/metadata/WantedReplicas.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  PreviewConfigsApi,
  type PreviewConfigsRequest,
  type PreviewConfigsResponse
} from "@chronik-effect/core/protocol/private/PreviewConfigs.ts"
import { pace } from "@chronik-effect/platform/runtime/Slices.ts"
import { Effect, Result } from "effect"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import { Partitions } from "../../replication/Partitions.ts"
import { LogCleaner } from "../../storage/cleaning/LogCleaner.ts"
import { Retention } from "../../storage/cleaning/Retention.ts"
import type { Handler } from "../request/Handler.ts"

const TOPIC = 2
const MORE_TOPICS_MAX = 256

export const make = Effect.gen(function* () {
  const metadata = yield* MetadataStore
  const partitions = yield* Partitions
  const retention = yield* Retention
  const cleaner = yield* LogCleaner
  const handle = Effect.fnUntraced(function* ({ replicas, moreTopics, resourceType, ...first }: PreviewConfigsRequest) {
    if (moreTopics.length > (resourceType === TOPIC ? MORE_TOPICS_MAX : 0)) {
      const errorMessage = `Only the preview of a topic can include further topics, and at most ${MORE_TOPICS_MAX}.`
      return { errorCode: ErrorCode.INVALID_REQUEST, errorMessage }
    }
    let image = metadata.image()
    for (const { resourceName, configs } of [first, ...moreTopics]) {
      const changes = configs.map((one) => ({ ...one, op: one.value === null ? ConfigOp.DELETE : ConfigOp.SET }))
      const decision = decideAlterConfigs({ resourceType, resourceName, changes }, image, metadata.brokerConfig())
      if (Result.isFailure(decision))
        return { errorCode: decision.failure.errorCode, errorMessage: decision.failure.message }
      image = replay(image, decision.success, image.offset).image
      yield* pace
    }
    const broker = configIn(image, metadata.brokerConfig())
    const stores = replicas.map(({ topic, partition }) => partitions.find(topic, partition)?.store)
    const byTopic = Map.groupBy(stores, (store) => store && image.topicById(store.identity.topicId))
    const topics = [...byTopic.keys()].filter((topic) => topic !== undefined)
    const settings = new Map(
      topics.flatMap((topic) => {
        const after = topicSettings(topic, broker)
        return byTopic.get(topic)!.map((store) => [store!, after] as const)
      })
    )
    const previews = yield* retention.preview(settings, { image, broker, topics })
    const results = yield* Effect.forEach(stores, (store) =>
      Effect.map(pace, () => {
        const preview = store && !store.deleted && previews.get(store)
        return preview
          ? { ...preview, compactedOffset: cleaner.preview(store, settings.get(store)!) }
          : { errorCode: store?.deleted === false ? ErrorCode.KAFKA_STORAGE_ERROR : ErrorCode.NOT_LEADER_OR_FOLLOWER }
      })
    )
    return {
      undoMs: retention.undoMs,
      cleanerBackoffMs: cleaner.backoffMs(),
      replicas: results,
      hasMoreTopics: moreTopics.length > 0
    }
  })
  return { api: PreviewConfigsApi, handle } satisfies Handler<PreviewConfigsRequest, PreviewConfigsResponse>
})
