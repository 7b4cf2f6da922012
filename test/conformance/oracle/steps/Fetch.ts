/**
 * Steps that read records: boundary offsets, size limits, epochs, fetch sessions and delayed fetches.
 */
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { ListOffsetsApi } from "@chronik-effect/core/protocol/messages/02_ListOffsets.ts"
import { OffsetForLeaderEpochApi } from "@chronik-effect/core/protocol/messages/23_OffsetForLeaderEpoch.ts"
import type { ClusterModel, Topic } from "../ClusterModel.ts"
import { defineStep, type Step } from "../Step.ts"

const MIB = 1 << 20

interface Place {
  readonly name: string
  readonly id: string
  readonly topic: Topic | undefined
  readonly index: number
}

/** Picks a few partitions to read. */
const places = async (model: ClusterModel): Promise<ReadonlyArray<Place>> => {
  const { random } = model
  const found: Array<Place> = []
  for (let left = random.pick([1, 1, 2, 3]); left > 0; left--) {
    const named = await model.named()
    const place = { ...named, index: model.partitionIndex(named.topic) }
    if (!found.some(({ name, index }) => name === place.name && index === place.index)) found.push(place)
  }
  return found
}

/** Groups the partitions by topic, with the request entry for each partition. */
const byTopic = <A>(chosen: ReadonlyArray<Place>, ask: (place: Place) => A) =>
  [...Map.groupBy(chosen, ({ name }) => name).values()].map((same) => ({
    name: same[0]!.name,
    topic: same[0]!.name,
    topicId: same[0]!.id,
    partitions: same.map(ask)
  }))

const partitionOf = (model: ClusterModel, { topic, index }: Place) => ({
  partition: index,
  currentLeaderEpoch: model.leaderEpoch(),
  fetchOffset: model.offset(topic, index),
  lastFetchedEpoch: model.random.chance(0.85) ? -1 : model.random.pick([0, 1, 5]),
  logStartOffset: model.random.chance(0.9) ? -1 : 0,
  partitionMaxBytes: model.random.chance(0.005) ? -1 : model.random.pick([MIB, MIB, MIB, 0, 1, 100, 200, 500])
})

const topicsOf = (model: ClusterModel, chosen: ReadonlyArray<Place>) =>
  byTopic(chosen, (place) => partitionOf(model, place))

const read = async (model: ClusterModel): Promise<void> => {
  const { random, run } = model
  const topics = topicsOf(model, await places(model))
  await run.ask(FetchApi, {
    maxWaitMs: 0,
    minBytes: random.pick([0, 1, 100, 100_000]),
    maxBytes: random.chance(0.005) ? -1 : random.pick([MIB, MIB, 55 * MIB, 2_147_483_647, 0, 1, 150, 400]),
    isolationLevel: random.chance(0.01) ? 2 : random.below(2),
    sessionId: 0,
    sessionEpoch: -1,
    topics: random.chance(0.03) ? [] : topics
  })
}

/** Sends a fetch that waits for records until its timeout. */
const wait = async (model: ClusterModel): Promise<void> => {
  const topic = await model.topic()
  const { endOffset } = topic.partitions[0]!
  const partitions = [{ partition: 0, fetchOffset: endOffset, partitionMaxBytes: MIB }]
  await model.run.ask(FetchApi, {
    maxWaitMs: model.random.pick([1, 20, 60]),
    minBytes: model.random.pick([1, 1000]),
    sessionEpoch: -1,
    topics: [{ topic: topic.name, topicId: topic.id, partitions }]
  })
}

const session = async (model: ClusterModel): Promise<void> => {
  const { random, run } = model
  const on = `session ${random.below(3)}`
  const version = random.between(7, run.versionOf(FetchApi, { from: 13 }))
  const first = await places(model)
  const base = { maxWaitMs: 0, minBytes: 1, maxBytes: MIB }
  const opened = await run.ask(FetchApi, { ...base, sessionEpoch: 0, topics: topicsOf(model, first) }, { on, version })
  const sessionId = opened.response?.sessionId ?? 0
  if (sessionId === 0 || !opened.same) return
  let epoch = 1
  for (let left = random.between(1, 5); left > 0; left--) {
    const added = random.chance(0.5) ? topicsOf(model, (await places(model)).slice(0, 1)) : []
    const forgotten = random.chance(0.3) ? first.slice(0, 1) : []
    const wrong = random.chance(0.12)
    const { response, same } = await run.ask(
      FetchApi,
      {
        ...base,
        sessionId: wrong && random.chance(0.5) ? 123_456_789 : sessionId,
        sessionEpoch: wrong ? random.pick([epoch + 1, epoch - 1, 2_147_483_647]) : epoch,
        topics: added,
        forgottenTopicsData: forgotten.map(({ name, id, index }) => ({ topic: name, topicId: id, partitions: [index] }))
      },
      { on, version }
    )
    if (!same || response === undefined) break
    if (response.errorCode === 0) epoch++
    if (response.sessionId === 0) return
  }
  await run.ask(FetchApi, { ...base, sessionId, sessionEpoch: -1, topics: [] }, { on, version })
}

const timestampOf = (model: ClusterModel, { topic, index }: Place): number => {
  const { random } = model
  const batches = topic?.partitions[index]?.batches ?? []
  const special = random.pick([-1, -2, -3, -4, -5, -6, -7, 0, 1, 2 ** 50])
  if (batches.length === 0 || random.chance(0.5)) return special
  return random.pick(random.pick(batches).times) + random.pick([0, 0, 1, -1])
}

const list = async (model: ClusterModel): Promise<void> => {
  const { random, run } = model
  const chosen = await places(model)
  const twice = random.chance(0.04) ? [...chosen, chosen[0]!] : chosen
  const topics = byTopic(twice, (place) => ({
    partitionIndex: place.index,
    currentLeaderEpoch: model.leaderEpoch(),
    timestamp: timestampOf(model, place)
  }))
  await run.ask(ListOffsetsApi, {
    replicaId: random.chance(0.95) ? -1 : random.pick([-2, 1, 7]),
    isolationLevel: random.pick([0, 0, 1]),
    topics: random.chance(0.05) ? [] : topics,
    timeoutMs: 1000
  })
}

const epochs = async (model: ClusterModel): Promise<void> => {
  const { random, run } = model
  const chosen = await places(model)
  await run.ask(OffsetForLeaderEpochApi, {
    replicaId: random.chance(0.9) ? -1 : -2,
    topics: byTopic(chosen, ({ index }) => ({
      partition: index,
      currentLeaderEpoch: model.leaderEpoch(),
      leaderEpoch: random.pick([0, 0, 0, 1, -1, 5, -2])
    }))
  })
}

export const fetchSteps: ReadonlyArray<Step> = [
  defineStep("fetch", [FetchApi], 30, read),
  defineStep("delayed fetch", [FetchApi], 1, wait),
  defineStep("fetch session", [FetchApi], 8, session),
  defineStep("list offsets", [ListOffsetsApi], 24, list),
  defineStep("offset for leader epoch", [OffsetForLeaderEpochApi], 10, epochs)
]
