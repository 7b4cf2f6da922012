/** Share group members that accept, release, reject and renew records. Some hang past their locks, and some vanish. */

import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { Effect } from "effect"
import { leaderAddress } from "../../../support/OnePartition.ts"
import { exponential, uniform, weighted } from "../../kernel/Draw.ts"
import type { Verdict, Verdicts } from "../ShareHistory.ts"
import type { ClientWorld } from "./ClientWorld.ts"
import { type SharePlace, ShareSession } from "./ShareSession.ts"
import { LOCK_MS, type ShareWorld } from "./ShareWorld.ts"

const LEAVE_EPOCH = -1
const WORK_MS = 15
const TURNS_MEAN = 10
const HANG_CHANCE = 0.02
const LONG_JOB_CHANCE = 0.02
/** Records at multiples of this offset are always released, so that they reach the delivery limit. */
const POISON_EVERY = 17
/** Without a verdict, the worker keeps the record for another turn. */
const VERDICTS: ReadonlyArray<readonly [Verdict | undefined, number]> = [
  ["accept", 12],
  ["release", 2],
  ["reject", 1],
  [undefined, 3]
]

const decide = (session: ShareSession, random: Prng): Verdicts =>
  new Map(
    session.held.flatMap((lock) => {
      const verdict = lock.offset % POISON_EVERY === 0 ? "release" : weighted(random, VERDICTS)
      return verdict === undefined ? [] : [[lock, verdict] as const]
    })
  )

/** Returns the partitions of the group's topics, each with its current leader. */
export const sharePlaces = (shares: ShareWorld, kafka: KafkaClient) =>
  Effect.map(kafka.metadata(shares.topics), ({ topics }) =>
    topics.flatMap(({ name, topicId, partitions }) =>
      partitions.map(({ partitionIndex, leaderId }) => ({ topic: name!, topicId, partition: partitionIndex, leaderId }))
    )
  )

/** Connects to the leader of the first partition. The connection closes with the scope. */
export const openSession = (
  shares: ShareWorld,
  kafka: KafkaClient,
  memberId: string,
  places: ReadonlyArray<SharePlace>
) =>
  Effect.gen(function* () {
    const leader = yield* leaderAddress(kafka, places[0]!.topic, places[0]!.partition)
    return new ShareSession(shares, yield* kafka.dedicated(leader), leader.nodeId, memberId, places)
  })

const work = Effect.fnUntraced(function* (world: ClientWorld, session: ShareSession, random: Prng) {
  const limits = {
    maxRecords: random.pick([1, 4, 20, 200]),
    batchSize: random.pick([1, 5, 200]),
    maxBytes: random.pick([300, 65_536, 65_536]),
    shareAcquireMode: random.below(2)
  }
  for (let turns = 1 + exponential(random, TURNS_MEAN); turns > 0; turns--) {
    const errors = yield* session.fetch(decide(session, random), limits)
    // Some workers keep asking a node that is no longer the leader.
    if (errors.some((code) => code !== ErrorCode.INVALID_RECORD_STATE) && random.chance(0.5)) break
    yield* Effect.sleep(exponential(random, WORK_MS))
    if (session.held.length === 0) continue
    if (random.chance(HANG_CHANCE)) {
      world.cover("share.hang")
      yield* Effect.sleep(uniform(random, 0.8, 1.3) * LOCK_MS)
    } else if (random.chance(LONG_JOB_CHANCE)) {
      yield* Effect.sleep(0.6 * LOCK_MS)
      yield* session.acknowledge(session.all("renew"))
      yield* Effect.sleep(0.6 * LOCK_MS)
    }
    if (random.chance(0.3)) yield* session.acknowledge(new Map([...session.all("renew"), ...decide(session, random)]))
  }
  if (random.chance(0.6)) yield* session.close(decide(session, random))
  else world.cover("share.vanish")
})

/** Joins the group, and works at one leader after another until a request fails or the member leaves. */
const member = Effect.fnUntraced(function* (world: ClientWorld, kafka: KafkaClient, random: Prng, id: string) {
  const { shares } = world
  let { memberEpoch, assignment } = yield* shares.heartbeat(kafka, id, 0)
  while (random.chance(0.9)) {
    // A leader serves any member, as it must for one whose assignment is out of date.
    const ignoresAssignment = random.chance(0.4)
    const isAssigned = ({ topicId, partition }: SharePlace): boolean | undefined =>
      assignment?.topicPartitions.some((one) => one.topicId === topicId && one.partitions.includes(partition))
    const places = (yield* sharePlaces(shares, kafka)).filter((place) => ignoresAssignment || isAssigned(place))
    if (places.length === 0) yield* Effect.sleep(WORK_MS)
    else {
      const led = random.pick([...Map.groupBy(places, ({ leaderId }) => leaderId).values()])
      yield* Effect.scoped(
        Effect.flatMap(openSession(shares, kafka, id, led), (session) => work(world, session, random))
      )
    }
    const response = yield* shares.heartbeat(kafka, id, memberEpoch)
    memberEpoch = response.memberEpoch
    assignment = response.assignment ?? assignment
  }
  yield* shares.heartbeat(kafka, id, LEAVE_EPOCH)
})

/** Runs one member after another. Some reuse the id of their predecessor. */
export const shareWorker = (world: ClientWorld, random: Prng, name: string) =>
  Effect.gen(function* () {
    const kafka = yield* world.kafka()
    for (let life = 0; ; life += random.below(2)) {
      const ended = yield* Effect.result(member(world, kafka, random, `${name}.${life}`))
      if (ended._tag === "Failure") world.say(() => `${name}.${life}: ${ended.failure.message}`)
      yield* Effect.sleep(exponential(random, WORK_MS))
    }
  })
