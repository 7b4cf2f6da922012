/**
 * Upgrades a format 2 directory with a crash at each disk boundary, after which more offsets may be committed. When
 * the upgrade has finished, the latest commits must be in the partitions that Kafka's rule selects, and deleted offsets
 * must be gone.
 */
import {
  coordinatorPartition,
  coordinatorPartitionOfFormat2
} from "@chronik-effect/core/coordinator/CoordinatorPartition.ts"
import { decodeGroupRecord, encodeGroupRecord } from "@chronik-effect/core/group/RecordCodec.ts"
import { FORMAT_BASE } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { OFFSETS_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { partitionLog } from "@chronik-effect/server/coordinator/CoordinatorLog.ts"
import { DIRECTORY_STEPS } from "@chronik-effect/server/coordinator/DirectorySteps.ts"
import { Disk, readWhole } from "@chronik-effect/server/io/disk/Disk.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { migrate } from "@chronik-effect/server/storage/directory/Migration.ts"
import { reachedFormat, writeNodeFile } from "@chronik-effect/server/storage/directory/NodeFile.ts"
import { Deferred, Effect, Exit, Logger } from "effect"
import { expect, it } from "vitest"
import { creation } from "./Script.ts"
import { LOSSES, type Loss, SimulatedDisk } from "./SimulatedDisk.ts"
import { DATA, type StorageStack, startStack } from "./StorageStack.ts"

const PARTITIONS = 5
const TOPIC_ID = "T00000000000000000000A"
const GROUPS = ["payments", "billing", "my-group", "orders-consumer", "polygenelubricants", "audit", "g1", "g2"]

/** Committed offsets by `group/topic`. */
type Offsets = Map<string, number>

const run = <A>(effect: Effect.Effect<A, unknown>): Promise<A> =>
  Effect.runPromise(effect.pipe(Effect.provide(Logger.layer([]))))

const formatOf = (disk: SimulatedDisk): number =>
  reachedFormat(JSON.parse(Buffer.from(readWhole(disk.service, `${DATA}/node.json`)).toString()))

/** Commits to the partition that format 2 selects. An undefined offset deletes. */
const commit = Effect.fnUntraced(function* (
  stack: StorageStack,
  offsets: Offsets,
  groupId: string,
  topic: string,
  offset: number | undefined
) {
  const partition = stack.partitions.find(OFFSETS_TOPIC, coordinatorPartitionOfFormat2(groupId, PARTITIONS))!
  const rest = { leaderEpoch: 0, metadata: "", commitTimestamp: 1, expireTimestamp: -1, topicId: TOPIC_ID }
  const value = offset === undefined ? null : { offset, ...rest }
  const record = encodeGroupRecord({ _tag: "Offset", groupId, topic, partition: 0, value })
  yield* partition.appendBatch(buildBatch([{ ...record, timestamp: 1 }], {}))
  if (offset === undefined) offsets.delete(`${groupId}/${topic}`)
  else offsets.set(`${groupId}/${topic}`, offset)
})

/** Returns the live offsets in each partition of the offsets topic. */
const stored = Effect.fnUntraced(function* (stack: StorageStack) {
  const found: Array<Offsets> = []
  for (let number = 0; number < PARTITIONS; number++) {
    const offsets: Offsets = new Map()
    yield* partitionLog(stack.partitions.find(OFFSETS_TOPIC, number)!).replay((record) => {
      const decoded = decodeGroupRecord(record.key()!, record.value())
      if (decoded?._tag !== "Offset") throw new Error("only offsets were written")
      const name = `${decoded.groupId}/${decoded.topic}`
      if (decoded.value === null) offsets.delete(name)
      else offsets.set(name, decoded.value.offset)
    })
    found.push(offsets)
  }
  return found
})

const asFormat2 = (stack: StorageStack, disk: SimulatedDisk) =>
  writeNodeFile(DATA, { ...stack.identity, format: 2 }).pipe(Effect.provideService(Disk, disk.service))

const makeFormat2 = Effect.fnUntraced(function* (offsets: Offsets) {
  const disk = new SimulatedDisk(1)
  const stack = yield* startStack(disk.service)
  yield* stack.metadata.propose(stack.registration)
  yield* stack.metadata.propose({ ...creation(OFFSETS_TOPIC, TOPIC_ID, PARTITIONS), internal: true } as never)
  for (const group of GROUPS) for (const topic of ["a", "b", "c"]) yield* commit(stack, offsets, group, topic, 1)
  for (const group of GROUPS) yield* commit(stack, offsets, group, "b", undefined)
  yield* asFormat2(stack, disk)
  yield* stack.close
  return disk
})

const update = Effect.fnUntraced(function* (disk: SimulatedDisk, stack: StorageStack) {
  yield* stack.metadata.propose(stack.registration)
  return yield* migrate(DATA, stack.identity, DIRECTORY_STEPS).pipe(
    Effect.provideService(Disk, disk.service),
    Effect.provideService(MetadataStore, stack.metadata),
    Effect.provideService(Partitions, stack.partitions)
  )
})

/** Returns the crashed disk, or undefined if the upgrade finished before that boundary. */
const updateUntil = Effect.fnUntraced(function* (disk: SimulatedDisk, boundary: number, loss: Loss) {
  const stack = yield* startStack(disk.service)
  const from = disk.operations
  const crashed = Deferred.makeUnsafe<void>()
  let left: SimulatedDisk | undefined
  disk.onOperation = () => {
    if (left !== undefined || disk.operations !== from + boundary) return
    left = disk.crash(loss, boundary)
    Deferred.doneUnsafe(crashed, Exit.void)
  }
  yield* Effect.exit(Effect.raceFirst(update(disk, stack), Deferred.await(crashed)))
  yield* Effect.exit(stack.close)
  return left
})

const interruptedAt = Effect.fnUntraced(function* (boundary: number, loss: Loss) {
  const offsets: Offsets = new Map()
  const disk = yield* updateUntil(yield* makeFormat2(offsets), boundary, loss)
  if (disk === undefined) return undefined
  const format = formatOf(disk)
  if (format === 2 && boundary % 2 === 0) {
    const stack = yield* startStack(disk.service)
    for (const group of GROUPS) {
      yield* commit(stack, offsets, group, "a", undefined)
      yield* commit(stack, offsets, group, "b", 7)
      yield* commit(stack, offsets, group, "c", 8)
    }
    yield* stack.close
  }
  const stack = yield* startStack(disk.service)
  yield* update(disk, stack)
  expect(formatOf(disk)).toBe(FORMAT_BASE)
  const found = yield* stored(stack)
  const expected = found.map(() => new Map())
  for (const [name, offset] of offsets) {
    expected[coordinatorPartition(name.split("/")[0]!, PARTITIONS)]!.set(name, offset)
  }
  const sorted = (all: ReadonlyArray<Offsets>) => all.map((one) => [...one].sort())
  expect(sorted(found), `${loss} at ${boundary}`).toEqual(sorted(expected))
  yield* stack.close
  return format
})

it("groups end up in the partitions that Kafka's rule selects, wherever the upgrade was interrupted", async () => {
  const formats = new Set<number>()
  let boundary = 1
  for (let ended = false; !ended; boundary++) {
    const format = await run(interruptedAt(boundary, LOSSES[boundary % LOSSES.length]!))
    if (format === undefined) ended = true
    else formats.add(format)
  }
  expect(boundary).toBeGreaterThan(20)
  expect([...formats].sort((a, b) => a - b)).toEqual([2, 3, 4, FORMAT_BASE])
}, 120_000)
