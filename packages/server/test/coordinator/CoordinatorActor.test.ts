/** The actor of both coordinators: a defect at each of its inputs, and a full mailbox. */

import { type GroupCommand, rejection } from "@chronik-effect/core/group/model/Commands.ts"
import { UNLIMITED_ROOM } from "@chronik-effect/core/memory/MemoryAccount.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { rejectedResult, type TransactionCommand } from "@chronik-effect/core/transaction/Commands.ts"
import { TransactionMachine } from "@chronik-effect/core/transaction/TransactionMachine.ts"
import { decodeTransactionRecord, encodeTransactionRecord } from "@chronik-effect/core/transaction/TransactionRecord.ts"
import { describe, expect, onTestFinished, vi } from "@effect/vitest"
import { Effect, Fiber, Logger } from "effect"
import { TestClock } from "effect/testing"
import { installCountedSlices } from "../../../../test/support/CountedSlices.ts"
import type { CoordinatorKind } from "../../src/coordinator/CoordinatorKind.ts"
import { MAILBOX_MAX, type ShardMessage } from "../../src/coordinator/CoordinatorShard.ts"
import { restartsOf } from "../actor/restarts.ts"
import { turns, until } from "../replication/PartitionHarness.ts"
import { MemoryLog } from "./MemoryLog.ts"
import { passTime } from "./PassTime.ts"
import {
  commit,
  consumerBeat,
  groupKind,
  heartbeat,
  join,
  offsetOf,
  open,
  openShard,
  sync,
  virtual
} from "./ShardHarness.ts"

type ByTag<Command extends { readonly _tag: string }> = { readonly [C in Command as C["_tag"]]: C }

const producer = { producerId: 1, producerEpoch: 0 }
const GROUP_COMMANDS: ByTag<GroupCommand> = {
  Join: join("a"),
  Sync: sync,
  Heartbeat: heartbeat,
  Leave: { _tag: "Leave", groupId: "g", members: [] },
  Commit: commit(9),
  EndTransaction: {
    _tag: "EndTransaction",
    producer: { ...producer, transactionVersion: 0 },
    committed: true,
    coordinatorEpoch: 0
  },
  DeleteGroup: { _tag: "DeleteGroup", groupId: "g" },
  DeleteOffsets: { _tag: "DeleteOffsets", groupId: "g", topics: [] },
  ConsumerHeartbeat: consumerBeat("c"),
  ShareHeartbeat: { ...consumerBeat("s"), _tag: "ShareHeartbeat" },
  AlterShareOffsets: { _tag: "AlterShareOffsets", groupId: "s", topics: [] },
  DeleteShareOffsets: { _tag: "DeleteShareOffsets", groupId: "s", topics: [] },
  ClaimShareState: { _tag: "ClaimShareState", groupId: "s", owner: "o", partitions: [] },
  WriteShareState: { _tag: "WriteShareState", groupId: "s", partitions: [] },
  ReadShareState: { _tag: "ReadShareState", groupId: "s" },
  ExpireOffsets: { _tag: "ExpireOffsets" },
  TopicsChanged: { _tag: "TopicsChanged" },
  TopicsDeleted: { _tag: "TopicsDeleted", topics: ["t"] }
}

const ofProducer = { transactionalId: "t", ...producer }
const initialize = (transactionalId: string) =>
  ({ _tag: "Initialize", transactionalId, timeoutMs: 1_000, expected: undefined }) as const
const TRANSACTION_COMMANDS: ByTag<TransactionCommand> = {
  Initialize: initialize("t"),
  Enrol: { _tag: "Enrol", ...ofProducer, partitions: new Map([["t", [0]]]), clientVersion: 0 },
  End: { _tag: "End", ...ofProducer, committed: true, clientVersion: 0 },
  Marked: { _tag: "Marked", ...ofProducer },
  Forget: { _tag: "Forget" },
  CheckTimeouts: { _tag: "CheckTimeouts" }
}

const transactionKind = {
  makeMachine: () =>
    new TransactionMachine(
      { timeoutMsMax: () => 1e6, expirationMs: () => 1e9, cleanupIntervalMs: () => 1_000 },
      () => 1,
      UNLIMITED_ROOM
    ),
  prepare: () => Effect.void,
  encode: encodeTransactionRecord,
  decode: decodeTransactionRecord,
  rejection: rejectedResult
}

const fork = <A>(effect: Effect.Effect<A>) => Effect.forkChild(effect, { startImmediately: true })
const plant = (): never => {
  throw new Error("a planted defect")
}
const UNAVAILABLE = ErrorCode.COORDINATOR_NOT_AVAILABLE
const NAME = "coordinator memory-0"

interface Subject<M, C, R, A> {
  readonly kind: CoordinatorKind<M, C, R, A>
  readonly commands: Readonly<Record<string, C>>
  /** Returns a command that writes a record, and adds one key to the state. */
  readonly write: (key: string) => C
  readonly keys: (machine: M) => ReadonlyArray<string>
}

const describeDefects = <M, C, R, A>(name: string, { kind, commands, write, keys }: Subject<M, C, R, A>) =>
  describe(`a defect in the ${name} coordinator fails the waiting requests, and it reloads`, () => {
    const setUp = Effect.gen(function* () {
      const log = new MemoryLog()
      const shard = yield* Effect.provide(openShard(log, kind), Logger.layer([]))
      const read = shard.read<ReadonlyArray<string> | ErrorCode>(keys, (errorCode) => errorCode)
      yield* shard.ask(write("kept"))
      return { log, shard, read }
    })
    type Parts = Effect.Success<typeof setUp>
    const failsOn = ({ shard }: Parts, isTarget: (message: ShardMessage<M, C, A>) => boolean) => {
      const { receive } = shard.actor.behavior
      vi.spyOn(shard.actor.behavior, "receive").mockImplementation((message, nowMicros) =>
        isTarget(message) ? plant() : receive(message, nowMicros)
      )
    }
    const asks = (command: C) => (parts: Parts) => {
      failsOn(parts, (message) => message._tag === "Ask" && message.command === command)
      return Effect.map(parts.shard.ask(command), (got) => expect(got).toEqual(kind.rejection(command, UNAVAILABLE)))
    }
    const sends = (message: ShardMessage<M, C, A>) => (parts: Parts) =>
      Effect.sync(() => {
        failsOn(parts, (received) => received === message)
        parts.shard.actor.tell(message)
      })
    const messages: Record<ShardMessage<M, C, A>["_tag"], (parts: Parts) => Effect.Effect<unknown>> = {
      Ask: asks(write("asked")),
      Tell: sends({ _tag: "Tell", command: write("told") }),
      Wake: sends({ _tag: "Wake" }),
      Read: ({ shard }) =>
        Effect.map(
          shard.read(plant, (code) => code),
          (code) => expect(code).toBe(UNAVAILABLE)
        )
    }
    const inputs: Record<string, (parts: Parts) => Effect.Effect<unknown>> = {
      ...messages,
      ...Object.fromEntries(Object.entries(commands).map(([tag, command]) => [`the command ${tag}`, asks(command)])),
      "the end of a round": ({ shard }) =>
        Effect.sync(() => vi.spyOn(shard.actor.behavior, "afterRound").mockImplementationOnce(plant)),
      "the write of a round": ({ log }) => Effect.sync(() => vi.spyOn(log, "append").mockImplementationOnce(plant))
    }

    for (const [input, trigger] of Object.entries(inputs)) {
      virtual(input, () =>
        Effect.gen(function* () {
          const parts = yield* setUp
          const { log, shard, read } = parts
          // Hold a write, so that the following messages share a round.
          log.hold()
          yield* fork(shard.ask(write("held")))
          yield* turns(5)
          const before = yield* fork(shard.ask(write("before")))
          const triggered = yield* fork(trigger(parts))
          const behind = yield* fork<unknown>(input === "Read" ? read : shard.ask(write("behind")))
          log.release()
          yield* Fiber.join(triggered)
          // A read runs after the writes of its round, which therefore succeed.
          const failed = input === "Read" ? UNAVAILABLE : kind.rejection(write("behind"), UNAVAILABLE)
          expect(yield* Fiber.join(behind)).toEqual(failed)
          if (input !== "Read") expect(yield* Fiber.join(before)).toEqual(failed)
          expect(shard.waiting).toBe(0)
          yield* turns(5)
          yield* TestClock.adjust(100)
          expect([yield* restartsOf(NAME), log.loads]).toEqual([1, 2])
          expect(yield* read).toEqual(input === "Read" ? ["kept", "held", "before"] : ["kept", "held"])
        })
      )
    }

    virtual("loading", () =>
      Effect.gen(function* () {
        const { log, shard } = yield* setUp
        shard.close(ErrorCode.NOT_COORDINATOR)
        let isBroken = true
        const broken = { ...kind, prepare: () => (isBroken ? Effect.sync(plant) : Effect.void) }
        const again = yield* Effect.provide(openShard(log, broken), Logger.layer([]))
        const read = again.read<ReadonlyArray<string> | ErrorCode>(keys, (errorCode) => errorCode)
        const waiting = yield* fork(read)
        yield* TestClock.adjust(250)
        expect(yield* Fiber.join(waiting)).toBe(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
        expect(yield* restartsOf(NAME)).toBeGreaterThan(1)
        isBroken = false
        yield* TestClock.adjust(1_000)
        expect(yield* read).toEqual(["kept"])
      })
    )
  })

describeDefects("group", {
  kind: groupKind,
  commands: GROUP_COMMANDS,
  write: (groupId): GroupCommand => commit(1, { groupId }),
  keys: (machine) => [...machine.groups.keys()]
})

describeDefects<
  TransactionMachine,
  TransactionCommand,
  Parameters<typeof encodeTransactionRecord>[0],
  ReturnType<typeof rejectedResult>
>("transaction", {
  kind: transactionKind,
  commands: TRANSACTION_COMMANDS,
  write: initialize,
  keys: (machine) => Array.from(machine.transactions(), ([id]) => id)
})

virtual("a defect also fails a JoinGroup request that waits for other members", () =>
  Effect.gen(function* () {
    const log = new MemoryLog()
    const shard = yield* Effect.provide(open(log), Logger.layer([]))
    yield* shard.ask(join("a"))
    yield* shard.ask(sync)
    const waiting = yield* fork(shard.ask(join("b")))
    yield* offsetOf(shard)
    log.dies = true
    yield* shard.ask(commit(1, { groupId: "other" }))
    expect(yield* Fiber.join(waiting)).toEqual(rejection(join("b"), UNAVAILABLE))
  })
)

virtual("a full mailbox rejects requests, but loses neither an internal command nor a timeout", () =>
  Effect.gen(function* () {
    const log = new MemoryLog()
    const shard = yield* open(log)
    yield* shard.ask(join("a"))
    yield* shard.ask(sync)
    const joining = yield* fork(shard.ask(join("b")))
    yield* passTime(9_500)
    log.hold()
    yield* fork(shard.ask(commit(1, { groupId: "h" })))
    yield* turns(5)
    while (shard.actor.depth < MAILBOX_MAX - 1) shard.tell({ _tag: "TopicsChanged" })
    const last = yield* fork(shard.ask(commit(2, { groupId: "h" })))
    expect(yield* shard.ask(heartbeat)).toMatchObject({ errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS })
    shard.tell({ _tag: "TopicsDeleted", topics: ["t"] })
    yield* passTime(501)
    expect(shard.actor.depth).toBe(MAILBOX_MAX)
    log.release()
    expect(yield* Fiber.join(joining)).toMatchObject({ errorCode: ErrorCode.NONE, generationId: 2 })
    expect(yield* Fiber.join(last)).toMatchObject({ errorCodes: [ErrorCode.NONE] })
    // The deletion ran after the last commit, as it was sent.
    expect(yield* offsetOf(shard, "h")).toBe(-1)
  })
)

virtual("a sweep of a discarded state machine does not expire an offset that is committed after the restart", () =>
  Effect.gen(function* () {
    const log = new MemoryLog()
    const shard = yield* Effect.provide(open(log), Logger.layer([]))
    for (let index = 0; index < 100; index++) yield* shard.ask(commit(1, { groupId: `g${index}` }))
    yield* TestClock.adjust("8 days")
    onTestFinished(installCountedSlices(2))
    log.dies = true
    shard.tell({ _tag: "ExpireOffsets" })
    yield* until("the sweep's first write", () => !log.dies)
    yield* turns(5)
    yield* TestClock.adjust(100)
    yield* shard.ask(commit(2, { groupId: "g99" }))
    yield* until("no sweep is left", () => !shard.isSweeping)
    expect([log.loads, yield* offsetOf(shard, "g99")]).toEqual([2, 2])
  })
)
