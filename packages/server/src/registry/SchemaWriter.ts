/**
 * The actor that writes `_schemas`. Every node has one, but only the one on the partition's leader can write.
 *
 * It handles one write at a time. It waits until the state includes the whole log, decides, and appends the records on
 * the condition that the log still ends there. A decision that missed a record, from an earlier leader or from a tool
 * that mirrors a registry, can therefore never be stored. That is why no id is given twice.
 *
 * **Defects.** The actor has no state of its own. The write in progress fails, and the actor restarts.
 */
import { assert, costlyAssertions } from "@chronik-effect/core/base/Assert.ts"
import { SCHEMAS_TOPIC } from "@chronik-effect/core/metadata/RegistryNodes.ts"
import { ErrorCode, errorName } from "@chronik-effect/core/model/ErrorCode.ts"
import type { WriteFailed } from "@chronik-effect/core/peer/RegistryRpcs.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { type EncodedRecord, encodeRecords } from "@chronik-effect/schemas/registry/Records.ts"
import { Code, RegistryError } from "@chronik-effect/schemas/registry/RegistryError.ts"
import type { Step } from "@chronik-effect/schemas/registry/Route.ts"
import type { Outcome } from "@chronik-effect/schemas/registry/Task.ts"
import { Clock, Deferred, Effect } from "effect"
import { Actor } from "../actor/Actor.ts"
import { withBackoff } from "../actor/Supervisor.ts"
import { Partitions } from "../replication/Partitions.ts"
import type { SchemaLog } from "./SchemaLog.ts"
import type { RunTask } from "./Tasks.ts"

/** Commits a write, and returns the response's body. */
export type Write = (run: Step<Outcome>) => Effect.Effect<string, RegistryError | WriteFailed>

export type ReplayedLog = Pick<SchemaLog, "placement" | "replayed" | "reached" | "moved" | "indexed">

interface Message {
  readonly run: Step<Outcome>
  /** Completed by the caller if it stops waiting, so that the actor moves on. */
  readonly reply: Deferred.Deferred<string, RegistryError | WriteFailed>
}

/** Each write needs its own fsync. Even a slow disk finishes this many before they time out. */
export const WRITES_MAX = 512

export const writeFailed = (reason: string, isUnchanged = true): WriteFailed => ({
  _tag: "WriteFailed",
  isUnchanged,
  reason
})

const BUSY = new RegistryError(Code.UNAVAILABLE, `${WRITES_MAX} writes are waiting. Try again in a moment.`)
const DEFECT = new RegistryError(Code.STORE_FAILED, "Internal error. See the log of the node that leads _schemas.")

const batchOf = (records: ReadonlyArray<EncodedRecord>, timestamp: number): Uint8Array =>
  buildBatch(
    records.map(({ key, value }) => ({
      timestamp,
      key: Buffer.from(key),
      value: value === null ? null : Buffer.from(value)
    }))
  )

export const makeWriter = Effect.fnUntraced(function* (log: ReplayedLog, runTask: RunTask) {
  const partitions = yield* Partitions
  let waitsFor: string | undefined
  const commit = Effect.fnUntraced(function* (run: Step<Outcome>) {
    const { placement } = log
    const partition = partitions.serving(SCHEMAS_TOPIC, 0)
    if (typeof partition === "number") return yield* Effect.fail(writeFailed(errorName(partition)))
    waitsFor = `${SCHEMAS_TOPIC} has not been read up to offset ${partition.logEndOffset}`
    yield* Effect.raceFirst(log.reached(partition.logEndOffset), log.moved(placement))
    yield* log.indexed
    const { replayed } = log
    const { state, offset } = replayed
    waitsFor = "a schema is being checked"
    const decided = yield* Effect.result(runTask(run(state)))
    if (log.placement !== placement || log.replayed !== replayed || partition.logEndOffset !== offset) {
      return yield* Effect.fail(writeFailed("another client is writing to the topic, or its leader has changed"))
    }
    const { body, records } = yield* Effect.fromResult(decided)
    if (records.length === 0) return body
    const timestamp = yield* Clock.currentTimeMillis
    const batch = batchOf(encodeRecords(records, state.keyAliases), timestamp)
    if (batch.length > partition.settings.maxMessageBytes) {
      const message = `The change has ${batch.length} bytes. Raise max.message.bytes of the topic ${SCHEMAS_TOPIC}.`
      return yield* Effect.fail(new RegistryError(Code.SCHEMA_TOO_LARGE, message))
    }
    if (partition.lacksReplicas) return yield* Effect.fail(writeFailed(errorName(ErrorCode.NOT_ENOUGH_REPLICAS)))
    waitsFor = `the write to ${SCHEMAS_TOPIC} is not committed`
    let isAppended = () => false
    const append = partition.appendBatch(batch, -1, (pending) => {
      pending.expectedOffset = offset
      isAppended = () => pending.baseOffset >= 0
    })
    yield* Effect.mapError(append, ({ errorCode }) => writeFailed(errorName(errorCode), !isAppended()))
    assert(isAppended(), "a write must be in the log before it is confirmed")
    return body
  })
  let current: Message | undefined
  const actor = yield* Actor.make<Message>({
    name: "schema writer",
    part: "registry",
    capacity: WRITES_MAX,
    roundMax: 1,
    wake: "afterCallback",
    restart: withBackoff,
    receive: (message) => {
      if (costlyAssertions) assert(!current || Deferred.isDoneUnsafe(current.reply), "writes must not overlap")
      current = message
      return undefined
    },
    afterRound: () => {
      const { run, reply } = current!
      if (Deferred.isDoneUnsafe(reply)) return undefined
      const respond = Effect.flatMap(Effect.result(commit(run)), (result) =>
        Deferred.completeWith(reply, Effect.fromResult(result))
      )
      return Effect.raceFirst(respond, Effect.exit(Deferred.await(reply)))
    },
    reject: ({ reply }, reason) =>
      void Deferred.doneUnsafe(reply, Effect.fail(reason === "full" ? BUSY : writeFailed("the node is stopping"))),
    onDefect: () => void (current && Deferred.doneUnsafe(current.reply, Effect.fail(DEFECT))),
    waitsFor: () => (current === undefined || Deferred.isDoneUnsafe(current.reply) ? undefined : waitsFor)
  })
  const write: Write = (run) =>
    Effect.suspend(() => {
      const reply = Deferred.makeUnsafe<string, RegistryError | WriteFailed>()
      actor.tell({ run, reply })
      return Effect.onInterrupt(Deferred.await(reply), () => Deferred.fail(reply, writeFailed("the caller has left")))
    })
  return write
})
