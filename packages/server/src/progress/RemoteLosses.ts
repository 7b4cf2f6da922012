/**
 * Counts the records that groups have lost in partitions without an in-sync replica on this node. A commit never waits
 * for another node, so this fiber asks the leaders afterward where their logs started at that time.
 *
 * **Bounds** While there are such commits, a round takes one query per partition, and one per commit that began below
 * the start of its log. A commit whose leader is silent for `RETRY_MS` is not counted.
 */
import type { Recommit } from "@chronik-effect/core/group/model/GroupObserver.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { Clock, Effect, Layer } from "effect"
import { supervise, withBackoff } from "../actor/Supervisor.ts"
import { GroupCoordinator } from "../coordinator/GroupCoordinator.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import { asIdle } from "../observe/Fibers.ts"
import type { BacklogQuery } from "./Backlogs.ts"

const ROUND_MS = 2_000
const RETRY_MS = 60_000

const queryOf = ({ topic, partition, before, after }: Recommit): BacklogQuery => ({
  topic,
  partition,
  offset: before.offset,
  earlierMs: after.commitTimestamp,
  searches: false
})

/** Returns the commits whose leaders did not respond. */
const check = Effect.fnUntraced(function* (image: MetadataImage, commits: ReadonlyArray<Recommit>) {
  const coordinator = yield* GroupCoordinator
  // Imported lazily, because startup does not need the client.
  const { askLeaders, askStarts } = yield* asIdle(Effect.promise(() => import("./RemoteBacklogs.ts")))
  const byPartition = Map.groupBy(commits, ({ topic, partition }) => `${topic} ${partition}`)
  const probes = new Map(byPartition.values().map((own) => [queryOf(own[0]!), own]))
  const logs = yield* askLeaders(image, [...probes.keys()])
  const unanswered: Array<Recommit> = []
  const suspects = new Map<BacklogQuery, Recommit>()
  for (const [probe, own] of probes) {
    const log = logs.get(probe)
    for (const commit of own) {
      if (log === undefined) unanswered.push(commit)
      else if (commit.before.offset < log.start) suspects.set(queryOf(commit), commit)
    }
  }
  const starts = yield* askStarts(image, [...suspects.keys()])
  for (const [query, commit] of suspects) {
    const start = starts.get(query)
    if (start === undefined) unanswered.push(commit)
    else if (commit.before.offset < start.start) yield* coordinator.countLoss(commit, start)
  }
  return unanswered
})

export const layerRemoteLosses = Layer.effectDiscard(
  Effect.gen(function* () {
    const [{ unchecked }, metadata] = [yield* GroupCoordinator, yield* MetadataStore]
    const round = Effect.gen(function* () {
      yield* asIdle(Effect.andThen(unchecked.await, Effect.sleep(ROUND_MS)))
      const unanswered = yield* check(metadata.image(), unchecked.takeAll())
      const nowMs = yield* Clock.currentTimeMillis
      unchecked.putBack(unanswered.filter(({ after }) => Math.abs(nowMs - after.commitTimestamp) < RETRY_MS))
    })
    const waits = { queue: "a commit in another node's partition", time: "more commits" }
    yield* supervise(
      { name: "unread records", part: "coordinators", waits, restart: withBackoff },
      Effect.forever(round)
    )
  })
)
