/** The expired records that stay only as a share group's unfinished work, and so go when the group no longer needs them. */

import { previewConfigs } from "@chronik-effect/client/admin/ConfigPreview.ts"
import { isChronik } from "@chronik-effect/client/admin/FeatureAdmin.ts"
import type { TopicPartition } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { mayDescribeConfigs } from "@chronik-effect/client/admin/Permitted.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { UNFINISHED } from "@chronik-effect/core/config/TopicConfig.ts"
import * as Effect from "effect/Effect"
import { apart, logsOf } from "../engine/Logs.ts"
import { counted, type Look, type PlanEffect, sumOf } from "../engine/Plan.ts"
import type { Preview } from "./Losses.ts"

/** The group's offset moves ahead, or is deleted if `to` is absent. */
export interface Release extends TopicPartition {
  readonly from: number
  readonly to?: number
}

const NO_PREVIEW = { message: "The preview did not reach the node. Try again, or connect without a proxy." }

const releasedIn = Effect.fnUntraced(function* (
  client: KafkaClient,
  name: string,
  releases: ReadonlyArray<Release>,
  after: Preview | undefined
) {
  if (!(yield* mayDescribeConfigs(client, name)))
    return yield* Effect.fail({ message: 'That needs "describe-configs" on the topic.' })
  const preview = (...edits: Array<[string, string]>) =>
    previewConfigs(client, { kind: "topic", name }, new Map(edits), releases)
  const held = yield* preview()
  if (held === undefined && (yield* isChronik(client))) return yield* Effect.fail(NO_PREVIEW)
  if (!held?.some(({ heldOffset }) => heldOffset >= 0)) return 0
  const [unheld, logs] = [yield* after?.(releases) ?? preview([UNFINISHED, "expire"]), yield* logsOf(client, releases)]
  if (unheld === undefined) return yield* Effect.fail(NO_PREVIEW)
  return sumOf([...releases.entries()], ([at, { from, to = Number.POSITIVE_INFINITY }]) => {
    const { heldOffset, expiredOffset } = held[at]!
    // A slower group keeps the records too.
    if (heldOffset < from) return 0
    return Math.max(0, Math.min(to, unheld[at]!.expiredOffset) - Math.max(expiredOffset, logs[at]!.start))
  })
})

/** `after` previews the change if it is one of configs. The effect of other changes is a bound. */
export const lookAtReleases = (
  client: KafkaClient,
  releases: ReadonlyArray<Release>,
  look: Look,
  after?: Preview
): Effect.Effect<ReadonlyArray<PlanEffect>> =>
  Effect.forEach(
    Map.groupBy(releases, ({ topic }) => topic),
    ([topic, own]) =>
      Effect.map(look({ _tag: "held-records", topic }, apart(releasedIn(client, topic, own, after))), (count = 0) => {
        const text =
          `Topic ${topic} keeps up to ${counted(count, "expired record")} only for this group. Unless they are still ` +
          "unfinished work after the change, the next retention check deletes them."
        const when = [{ event: "retention-check", count }]
        return count === 0 ? [] : [{ kind: "records", topic, count, isBound: true, when, text }]
      })
  ).pipe(Effect.map((effects) => effects.flat()))
