/**
 * The actor that writes `_schemas`. Every node has one, but only the one on the partition's leader can write.
 *
 * It commits the waiting writes as a group. It waits until the state includes the whole log, and decides the writes in
 * order, each on a draft that includes the earlier ones. It appends their records as one batch, on the condition that
 * the log has not grown. A decision that missed a record, from an earlier leader or from a tool that mirrors a registry,
 * can therefore never be stored. That is why no id is given twice.
 *
 * Only the writer sees the draft. Every response that may depend on it waits for the commit, even a rejection.
 *
 * **Defects.** The actor keeps no state between groups. The write that it was deciding fails, the callers of the others
 * may try again, and the actor restarts.
 */

import { assert } from "@chronik-effect/core/base/Assert.ts"
import { ErrorCode, errorName } from "@chronik-effect/core/model/ErrorCode.ts"
import { SCHEMAS_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"
import type { WriteFailed } from "@chronik-effect/core/peer/RequestRpcs.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { md5 } from "@chronik-effect/platform/crypto/Secret.ts"
import { pace } from "@chronik-effect/platform/runtime/Slices.ts"
import { Draft } from "@chronik-effect/schemas/registry/Draft.ts"
import { type EncodedRecord, encodeRecords, type RegistryRecord } from "@chronik-effect/schemas/registry/Records.ts"
import { Code, RegistryError } from "@chronik-effect/schemas/registry/RegistryError.ts"
import { type RegistryState, roomFor } from "@chronik-effect/schemas/registry/RegistryState.ts"
import type { Step } from "@chronik-effect/schemas/registry/Route.ts"
import type { Outcome } from "@chronik-effect/schemas/registry/Task.ts"
import { Clock, Data, Deferred, Effect, Result } from "effect"
import { Actor } from "../actor/Actor.ts"
import { withBackoff } from "../actor/Supervisor.ts"
import type { Partition } from "../replication/Partition.ts"
import { Partitions } from "../replication/Partitions.ts"
import type { SchemaLog } from "./SchemaLog.ts"
import type { RunTask } from "./Tasks.ts"

/** Ends a round. Each of its writes then fails with this reason. */
class CommitFailed extends Data.TaggedError("CommitFailed")<{ readonly reason: string }> {}

/** Commits a write, and returns the response's body. */
export type Write = (run: Step<Outcome>) => Effect.Effect<string, RegistryError | WriteFailed>

export type ReplayedLog = Pick<SchemaLog, "placement" | "replayed" | "reached" | "moved" | "indexed" | "ledger">

interface Message {
  readonly run: Step<Outcome>
  /** Completed by the caller if it stops waiting, so that the actor moves on. */
  readonly reply: Deferred.Deferred<string, RegistryError | WriteFailed>
  /** Whether its records may be in the log. */
  mayBeStored: boolean
}

/** Writes that are decided, but not committed. */
interface Group {
  readonly results: Map<Message, Result.Result<string, RegistryError>>
  readonly changes: Map<Message, ReadonlyArray<EncodedRecord>>
}

/** Enough for 32 nodes, each of which limits its writes in progress (`Writes.ts`). */
export const WRITES_MAX = 4_096
/** A group takes no further write after this time, so that slow checks do not keep its first write waiting. */
export const GROUP_MS_MAX = 100
const GROUP_BYTES_MAX = 512 * 1024

export const writeFailed = (reason: string, isUnchanged = true): WriteFailed => ({
  _tag: "WriteFailed",
  isUnchanged,
  reason
})

const BUSY = new RegistryError(Code.UNAVAILABLE, `${WRITES_MAX} writes are waiting. Try again in a moment.`)
const DEFECT = new RegistryError(Code.STORE_FAILED, "Internal error. See the log of the node that leads _schemas.")
const OUTDATED = "another client is writing to the topic, or its leader has changed"

const tooLarge = (bytes: number): RegistryError =>
  new RegistryError(
    Code.SCHEMA_TOO_LARGE,
    `The change has ${bytes} bytes. Raise max.message.bytes of the topic ${SCHEMAS_TOPIC}.`
  )

const batchOf = (records: ReadonlyArray<EncodedRecord>, timestamp: number): Uint8Array =>
  buildBatch(
    records.map(({ key, value }) => ({
      timestamp,
      key: Buffer.from(key),
      value: value === null ? null : Buffer.from(value)
    }))
  )

const isWaiting = ({ reply }: Message): boolean => !Deferred.isDoneUnsafe(reply)
const ended = ({ reply }: Message): Effect.Effect<undefined> => Effect.as(Effect.exit(Deferred.await(reply)), undefined)

/** The writes that the actor has taken from its mailbox at once. They may need several groups. */
class Round {
  messages: Array<Message> = []
  deciding: Message | undefined
  waitsFor: string | undefined
  readonly #log: ReplayedLog
  readonly #runTask: RunTask
  readonly #partitions: Partitions["Service"]

  constructor(log: ReplayedLog, runTask: RunTask, partitions: Partitions["Service"]) {
    this.#log = log
    this.#runTask = runTask
    this.#partitions = partitions
  }

  /** Completes when each write has its response, or has lost its caller. */
  readonly finish: Effect.Effect<void> = Effect.gen({ self: this }, function* () {
    const commitAll = Effect.whileLoop({
      while: () => this.messages.some(isWaiting),
      body: () =>
        Effect.ensuring(
          this.#commitGroup(),
          Effect.sync(() => this.#log.ledger.settle())
        ),
      step: () => {}
    })
    const result = yield* Effect.result(Effect.raceFirst(commitAll, Effect.forEach(this.messages, ended)))
    if (Result.isFailure(result)) this.fail(result.failure.reason)
    this.messages = []
  })

  fail(reason: string): void {
    for (const { reply, mayBeStored } of this.messages.splice(0))
      Deferred.doneUnsafe(reply, Effect.fail(writeFailed(reason, !mayBeStored)))
  }

  #commitGroup(): Effect.Effect<void, CommitFailed> {
    return Effect.gen({ self: this }, function* () {
      const log = this.#log
      const { placement } = log
      const partition = this.#partitions.serving(SCHEMAS_TOPIC, 0)
      if (typeof partition === "number") return yield* new CommitFailed({ reason: errorName(partition) })
      this.waitsFor = `${SCHEMAS_TOPIC} has not been read up to offset ${partition.logEndOffset}`
      yield* Effect.raceFirst(log.reached(partition.logEndOffset), log.moved(placement))
      yield* log.indexed
      const { replayed } = log
      const { offset } = replayed
      const isCurrent = (): boolean =>
        log.placement === placement && log.replayed === replayed && partition.logEndOffset === offset
      this.waitsFor = "a schema is being checked"
      const { results, changes } = yield* this.#decide(partition.settings.maxMessageBytes, isCurrent)
      this.waitsFor = `the write to ${SCHEMAS_TOPIC} is not committed`
      if (changes.size > 0) yield* append(partition, offset!, changes)
      for (const [{ reply }, result] of results) {
        // A response is sent within the call that completes its reply.
        yield* pace
        yield* Deferred.completeWith(reply, Effect.fromResult(result))
      }
    })
  }

  #decide(batchBytesMax: number, isCurrent: () => boolean): Effect.Effect<Group, CommitFailed> {
    return Effect.gen({ self: this }, function* () {
      const { state } = this.#log.replayed
      const draft = new Draft(state, md5)
      const group: Group = { results: new Map(), changes: new Map() }
      const startMs = yield* Clock.currentTimeMillis
      let groupBytes = 0
      for (const message of this.messages) {
        if (!isWaiting(message)) continue
        const isFirst = group.changes.size === 0
        this.deciding = message
        const task = this.#runTask(message.run(isFirst ? state : draft.state))
        const decided = yield* Effect.raceFirst(Effect.result(task), ended(message))
        this.deciding = undefined
        if (!isCurrent()) return yield* new CommitFailed({ reason: OUTDATED })
        if (decided === undefined) continue
        const records = Result.isSuccess(decided) ? decided.success.records : []
        const encoded = encodeRecords(records, state.keyAliases)
        const bytes = records.length === 0 ? 0 : batchOf(encoded, 0).length
        const isTooLarge = bytes > batchBytesMax
        groupBytes += bytes
        // The next group decides this write again. The sum is no less than the size of one batch with all the records.
        if (!isFirst && groupBytes > Math.min(batchBytesMax, GROUP_BYTES_MAX)) break
        const rejection = isTooLarge ? tooLarge(bytes) : this.#admit(state, records)
        group.results.set(message, rejection ? Result.fail(rejection) : Result.map(decided, ({ body }) => body))
        if (bytes > 0 && rejection === undefined) group.changes.set(message, encoded)
        // Without a change, there is no commit to share. The draft must not get the records of a rejected write.
        if (group.changes.size === 0 || rejection !== undefined || !draft.add(records)) break
        if ((yield* Clock.currentTimeMillis) - startMs >= GROUP_MS_MAX) break
      }
      return group
    })
  }

  #admit(state: RegistryState, records: ReadonlyArray<RegistryRecord>): RegistryError | undefined {
    for (const record of records) {
      const needed = roomFor(state, record)
      const [errorCode, message] = (needed && this.#log.ledger.admit(...needed)) ?? []
      if (message === undefined) continue
      return new RegistryError(
        errorCode === ErrorCode.POLICY_VIOLATION ? Code.NOT_PERMITTED : Code.UNAVAILABLE,
        message
      )
    }
    return undefined
  }
}

/** Appends the changes as one batch if the log ends at `offset`, and waits for the commit. */
const append = Effect.fnUntraced(function* (
  partition: Partition,
  offset: number,
  changes: Group["changes"]
): Effect.fn.Return<void, CommitFailed> {
  if (partition.lacksReplicas) return yield* new CommitFailed({ reason: errorName(ErrorCode.NOT_ENOUGH_REPLICAS) })
  const batch = batchOf([...changes.values()].flat(), yield* Clock.currentTimeMillis)
  let isAppended = (): boolean => false
  for (const message of changes.keys()) message.mayBeStored = true
  const commit = partition.appendBatch(batch, -1, (pending) => {
    pending.expectedOffset = offset
    isAppended = () => pending.baseOffset >= 0
  })
  yield* Effect.mapError(commit, ({ errorCode }) => {
    for (const message of changes.keys()) message.mayBeStored = isAppended()
    return new CommitFailed({ reason: errorName(errorCode) })
  })
  assert(isAppended(), "a write must be in the log before it is confirmed")
})

export const makeWriter = Effect.fnUntraced(function* (log: ReplayedLog, runTask: RunTask) {
  const round = new Round(log, runTask, yield* Partitions)
  const actor = yield* Actor.make<Message>({
    name: "schema writer",
    part: "registry",
    capacity: WRITES_MAX,
    wake: "afterCallback",
    restart: withBackoff,
    receive: (message) => void round.messages.push(message),
    afterRound: () => round.finish,
    reject: ({ reply }, reason) =>
      void Deferred.doneUnsafe(reply, Effect.fail(reason === "full" ? BUSY : writeFailed("the node is stopping"))),
    onDefect: () => {
      if (round.deciding !== undefined) Deferred.doneUnsafe(round.deciding.reply, Effect.fail(DEFECT))
      round.fail("the writer has met an internal error")
    },
    waitsFor: () => (round.messages.length === 0 ? undefined : round.waitsFor)
  })
  const write: Write = (run) =>
    Effect.suspend(() => {
      const reply = Deferred.makeUnsafe<string, RegistryError | WriteFailed>()
      actor.tell({ run, reply, mayBeStored: false })
      return Effect.onInterrupt(Deferred.await(reply), () => Deferred.fail(reply, writeFailed("the caller has left")))
    })
  return write
})
