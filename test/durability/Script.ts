/**
 * The workload of a node between two crashes: a seeded sequence of appends (with and without producer ids, many
 * partitions per commit), retries, reads, explicit and retention-driven log start changes, and topics that are created,
 * extended, reconfigured, deleted and recreated. `DurabilityModel` records every step. This module checks all that can be
 * checked while the node runs.
 */
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import type { Command } from "@chronik-effect/core/metadata/Command.ts"
import type { TopicImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { Effect } from "effect"
import { type DurabilityModel, makeBatch, PRODUCERS, readAll, submitBatch, Violation } from "./DurabilityModel.ts"
import { NODE_ID, type StorageStack } from "./StorageStack.ts"

const NAMES = ["orders", "payments", "clicks", "audit"] as const
const SENDERS = [-1, -1, ...PRODUCERS] as const
/** Small enough that segments roll and are deleted. */
const CONFIGS: ReadonlyArray<readonly [string, string]> = [
  ["segment.bytes", "20000"],
  ["retention.bytes", "60000"]
]

export interface ScriptRun {
  readonly stack: StorageStack
  readonly promises: DurabilityModel
  readonly random: Prng
  readonly isAlive: () => boolean
}

export const creation = (name: string, topicId: string, partitions: number): Command => ({
  _tag: "CreateTopic",
  name,
  topicId,
  internal: false,
  partitions: Array.from({ length: partitions }, () => ({ replicas: [NODE_ID], isr: [NODE_ID], leader: NODE_ID })),
  configs: CONFIGS
})

/** Runs `steps` steps. Results after a crash are ignored. */
export const runScript = Effect.fnUntraced(function* (life: ScriptRun, steps: number) {
  for (let step = 0; step < steps && life.isAlive(); step++) {
    if (life.stack.metadata.image().topicCount === 0) yield* createTopic(life)
    yield* pickStep(life)
    life.promises.throwIfViolated()
  }
  yield* life.stack.wal.awaitDurable
  if (life.isAlive()) life.promises.flushed()
})

const pickStep = (life: ScriptRun): Effect.Effect<unknown, unknown> => {
  const dice = life.random.below(100)
  if (dice < 64) return burst(life)
  if (dice < 74) return retry(life)
  if (dice < 82) return read(life)
  if (dice < 87) return moveStart(life)
  if (dice < 90) return retain(life)
  if (dice < 92) return Effect.all([life.stack.flusher.erase, burst(life)], { concurrency: 2 })
  return Effect.all([changeTopics(life), dice < 97 ? burst(life) : Effect.void], { concurrency: 2 })
}

const hosted = ({ stack, random }: ScriptRun) => random.pick([...stack.partitions.all()])

/** Submits several batches in one event-loop tick, so they share a commit. */
const burst = (life: ScriptRun) =>
  Effect.suspend(() => {
    const { promises, random } = life
    const outcomes = Array.from({ length: random.between(1, 6) }, () => {
      const partition = hosted(life)
      const log = promises.log(partition.topic, partition.topicId, partition.partition)
      const producerId = random.pick(SENDERS)
      const bytes = random.chance(0.06) ? random.between(4000, 7000) : random.between(40, 1400)
      const batch = makeBatch(random.between(1, 3), bytes, producerId, log.nextSequence(producerId))
      return promises.append(partition, log, batch, life.isAlive)
    })
    return Effect.forEach(outcomes, (outcome) => outcome, { concurrency: "unbounded" }).pipe(
      Effect.tap((all) => {
        const rejected = all.find(({ errorCode }) => errorCode !== ErrorCode.NONE)
        // A topic may be deleted while its producers write.
        if (rejected !== undefined && rejected.errorCode !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION && life.isAlive()) {
          return Effect.die(new Violation(`an append to a healthy node failed with ${rejected.errorCode}`))
        }
        return Effect.void
      })
    )
  })

/** A producer that missed the response retries its batch. */
const retry = (life: ScriptRun) =>
  Effect.gen(function* () {
    const partition = hosted(life)
    const log = life.promises.log(partition.topic, partition.topicId, partition.partition)
    const last = log.lastOf(life.random.pick(PRODUCERS))
    if (last === undefined || last.base < log.start) return
    const { errorCode, baseOffset } = yield* submitBatch(partition, last.sent)
    if (!life.isAlive() || partition.closedWith !== ErrorCode.NONE) return
    if (errorCode === ErrorCode.NONE && baseOffset === last.base) return
    throw new Violation(`a retry of ${log.name} at ${last.base} got ${errorCode} at ${baseOffset}`)
  })

const read = (life: ScriptRun) =>
  Effect.gen(function* () {
    const partition = hosted(life)
    const log = life.promises.log(partition.topic, partition.topicId, partition.partition)
    const { logStartOffset: start, highWatermark: end } = partition
    if (start === end) return
    const bytes = yield* readAll(partition, start, end, life.random.pick([500, 5_000, 50_000]))
    if (Buffer.compare(bytes, log.between(start, end)) !== 0)
      throw new Violation(`${log.name} was read back differently`)
  })

/**
 * An acknowledgement resumes the script inside the partition's actor, where a signal would take effect only after the
 * script has read the log start.
 */
const leaveActor = Effect.yieldNow

const moveStart = (life: ScriptRun) =>
  Effect.gen(function* () {
    yield* leaveActor
    const partition = hosted(life)
    const log = life.promises.log(partition.topic, partition.topicId, partition.partition)
    partition.store.listener.startAt(life.random.between(partition.logStartOffset, partition.highWatermark))
    log.start = partition.logStartOffset
    if (!life.random.chance(0.5)) return
    yield* life.stack.wal.awaitDurable
    if (life.isAlive()) life.promises.flushed()
  })

const retain = (life: ScriptRun) =>
  Effect.map(Effect.andThen(leaveActor, life.stack.retention.round), () => {
    for (const partition of life.stack.partitions.all()) {
      life.promises.log(partition.topic, partition.topicId, partition.partition).start = partition.logStartOffset
    }
  })

/** A per-process counter, so that a recreated topic gets a new id. */
let created = 0
const newTopicId = () => `T${String(++created).padStart(20, "0")}A`

const createTopic = ({ promises, stack, random, isAlive }: ScriptRun) =>
  Effect.suspend(() => {
    const name = NAMES.find((one) => stack.metadata.image().topic(one) === undefined)
    if (name === undefined) return Effect.void
    return promises.propose(stack, creation(name, newTopicId(), random.between(1, 4)), isAlive)
  })

const changeTopics = (life: ScriptRun): Effect.Effect<void, unknown> => {
  const { promises, stack, random, isAlive } = life
  const topics = [...stack.metadata.image().topics()].sort((a, b) => (a.name < b.name ? -1 : 1))
  const topic = random.pick(topics)
  if (topics.length < 3 || random.chance(0.3)) return createTopic(life)
  return promises.propose(stack, random.chance(0.4) ? deletion(topic) : change(topic, random), isAlive)
}

const deletion = ({ topicId }: TopicImage): Command => ({ _tag: "DeleteTopic", topicId })

const change = ({ topicId, partitions }: TopicImage, random: Prng): Command =>
  partitions.length < 5 && random.chance(0.5)
    ? {
        _tag: "CreatePartitions",
        topicId,
        from: partitions.length,
        partitions: [{ replicas: [NODE_ID], isr: [NODE_ID], leader: NODE_ID }]
      }
    : {
        _tag: "AlterConfigs",
        resourceType: 2,
        resource: topicId,
        changes: [{ name: "segment.bytes", op: 0, value: String(random.between(10_000, 40_000)) }]
      }
