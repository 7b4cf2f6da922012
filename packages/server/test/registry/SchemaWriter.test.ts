/** The schema writer on a real partition. The tests decide when the registry's state catches up with that partition. */

import type { Ledger, MemoryAccount } from "@chronik-effect/core/memory/MemoryAccount.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { readAllRecords } from "@chronik-effect/core/record/Records.ts"
import { decompress } from "@chronik-effect/platform/compression/Compression.ts"
import { UNRESTRICTED } from "@chronik-effect/schemas/registry/Call.ts"
import { Code } from "@chronik-effect/schemas/registry/RegistryError.ts"
import { planOf } from "@chronik-effect/schemas/registry/Router.ts"
import { makeStoredState, StoredState } from "@chronik-effect/server/memory/StoredState.ts"
import { FiberRegistry, Fibers } from "@chronik-effect/server/observe/Fibers.ts"
import { ClusterPeers } from "@chronik-effect/server/peer/PeerRpc.ts"
import { makeForward } from "@chronik-effect/server/registry/Registry.ts"
import {
  GROUP_MS_MAX,
  makeWriter,
  type ReplayedLog,
  WRITES_MAX,
  type Write
} from "@chronik-effect/server/registry/SchemaWriter.ts"
import { makeRunners } from "@chronik-effect/server/registry/Tasks.ts"
import type { Partition } from "@chronik-effect/server/replication/Partition.ts"
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { expect } from "@effect/vitest"
import { Effect, Exit, Fiber, Latch, Logger, Scope } from "effect"
import { TestClock } from "effect/testing"
import { vi } from "vitest"
import { avro, MemoryRegistry } from "../../../schemas/test/registry/MemoryRegistry.ts"
import { it } from "../Ambient.ts"
import { Serving } from "../handlers/ClusterHarness.ts"
import { batchOf, Responses, startNode } from "../replication/PartitionHarness.ts"
import { SETTINGS } from "../storage/log/PartitionStoreWorld.ts"
import { SimulatedDisk, turns, until } from "../storage/SimulatedNode.ts"

class ManualReader implements ReplayedLog {
  readonly registry = new MemoryRegistry()
  readonly indexed = Effect.void
  readonly #changed = Latch.makeUnsafe()
  placement = { topicId: "schemas", leader: 1, leaderEpoch: 0 }
  replayed = { topicId: "schemas", state: this.registry.state, offset: 0, lastBatch: undefined, isLoaded: true }
  readonly ledger: Ledger

  constructor(account: MemoryAccount) {
    this.ledger = account.open()
    this.ledger.measure = () => this.replayed.state.measure()
    account.loaded(this.ledger)
  }

  reached(offset: number): Effect.Effect<void> {
    return this.#until(() => this.replayed.offset >= offset)
  }
  moved(placement: unknown): Effect.Effect<void> {
    return this.#until(() => this.placement !== placement)
  }
  catchUp(partition: Partition): Effect.Effect<unknown> {
    const { slices, nextOffset } = partition.read(this.replayed.offset, partition.highWatermark, 1e6, true)
    for (const { key, value } of slices.flatMap((batch) => readAllRecords(batch, 0, decompress, 1e6)!))
      this.registry.append({ key: Buffer.from(key!).toString(), value: value && Buffer.from(value).toString() })
    this.replayed.offset = nextOffset
    return this.#changed.release
  }
  elect(): Effect.Effect<unknown> {
    this.placement = { ...this.placement, leaderEpoch: 1 }
    return this.#changed.release
  }
  #until(holds: () => boolean): Effect.Effect<void> {
    return Effect.whileLoop({ while: () => !holds(), body: () => this.#changed.await, step: () => {} })
  }
}

type Run = Parameters<Write>[0]

const request = (method: string, url: string, body?: object): Run =>
  planOf({ method, url, body: JSON.stringify(body) }, UNRESTRICTED, { clusterId: "test" }).run
const register = (name: string): Run => request("POST", `/subjects/${name}/versions`, { schema: avro(name) })
const failed = (reason: string, isUnchanged = true) => ({
  _tag: "WriteFailed",
  isUnchanged,
  reason: expect.stringContaining(reason)
})

const setUp = Effect.gen(function* () {
  const disk = new SimulatedDisk(1)
  const node = yield* startNode(disk)
  const { account } = yield* StoredState
  const [partition, reader, fibers] = [node.partition(1), new ManualReader(account), new FiberRegistry()]
  const serving = () => (partition.closedWith === ErrorCode.NONE ? partition : partition.closedWith)
  const scope = yield* Scope.fork(yield* Effect.scope)
  const { writes } = yield* makeRunners
  // The pause lets a test see that a check is running.
  const write = yield* makeWriter(reader, (task) => Effect.andThen(Effect.yieldNow, writes(task))).pipe(
    Effect.updateService(Partitions, (none) => ({ ...none, serving })),
    Effect.provide(new Serving().layer),
    Effect.provideService(Fibers, fibers),
    Scope.provide(scope)
  )
  const resumeSyncs = Effect.sync(() => {
    disk.manualSyncs = false
    while (disk.pendingSyncs.length > 0) disk.finishSync()
  })
  yield* Effect.addFinalizer(() => resumeSyncs)
  /** Returns the parsed response or the error. */
  const send = (run: Run) => Effect.match(write(run), { onSuccess: JSON.parse, onFailure: (error) => error })
  const begin = (run: Run) => Effect.forkChild(send(run), { startImmediately: true })
  const fiber = () => fibers.list({ limit: 1, search: "schema writer" }).fibers[0]!
  const waitsFor = (text: string) => until(text, () => fiber().waitsFor === text)
  const stop = Scope.close(scope, Exit.void)
  /** Sends the writes at once, and keeps the state current. Also returns the number of records in each new batch. */
  const sendAll = Effect.fnUntraced(function* (runs: ReadonlyArray<Run>) {
    const calls = yield* Effect.forEach(runs, begin)
    const batches: Array<number> = []
    const unread = () => partition.highWatermark - reader.replayed.offset
    while (true) {
      yield* until("a commit", () => unread() > 0 || calls.every((call) => call.pollUnsafe() !== undefined))
      if (unread() === 0) return { responses: yield* Fiber.joinAll(calls), batches }
      batches.push(unread())
      yield* reader.catchUp(partition)
    }
  })
  return { write, sendAll, disk, node, partition, reader, send, begin, fiber, waitsFor, resumeSyncs, stop }
}).pipe(Effect.provide(Logger.layer([])))

const BEHIND = "_schemas has not been read up to offset 1"

it.effect("a write is confirmed once it is committed, and the next one waits until the state has it", () =>
  Effect.gen(function* () {
    const { disk, partition, reader, begin, fiber, waitsFor, resumeSyncs } = yield* setUp
    expect(fiber()).toMatchObject({ part: "registry", activity: "idle" })
    disk.manualSyncs = true
    const first = yield* begin(register("a"))
    yield* waitsFor("a schema is being checked")
    yield* waitsFor("the write to _schemas is not committed")
    const second = yield* begin(register("b"))
    expect(first.pollUnsafe()).toBeUndefined()
    yield* resumeSyncs
    yield* waitsFor(BEHIND)
    yield* reader.catchUp(partition)
    expect(yield* Fiber.joinAll([first, second])).toMatchObject([{ id: 1 }, { id: 2 }])
    yield* waitsFor("messages")
  })
)

it.effect("no id is given twice if the append of a caller that has left still waits for the WAL", () =>
  Effect.gen(function* () {
    const { disk, node, partition, reader, send, begin, resumeSyncs } = yield* setUp
    disk.manualSyncs = true
    const { store } = node.partition(2)
    while (store.mark(0));
    const first = yield* begin(register("a"))
    yield* until("the first append waits", () => partition.actor.depth === 1)
    yield* Fiber.interrupt(first)
    const second = yield* begin(register("b"))
    yield* until("the second append waits", () => partition.actor.depth === 2)
    yield* resumeSyncs
    expect(yield* Fiber.join(second)).toEqual(failed("OFFSET_OUT_OF_RANGE"))
    yield* until("the first append is committed", () => partition.highWatermark === 1)
    yield* reader.catchUp(partition)
    expect(yield* send(register("b"))).toMatchObject({ id: 2 })
  })
)

// The client's node checks the permission on the subject that it forwards, and on none behind it.
it.effect.each<[subject: string, way: "local" | "forwarded", written: string]>([
  ["first", "local", "second"],
  ["second", "forwarded", "second"],
  ["third", "forwarded", "third"]
])("a write follows a chain of aliases only one step, on its client's node: %j", ([subject, way, written]) =>
  Effect.gen(function* () {
    const { write, send, partition, reader } = yield* setUp
    reader.registry.call("PUT /config/first", { alias: "second" })
    reader.registry.call("PUT /config/second", { alias: "third" })
    let served: (request: unknown) => unknown
    const rpc = {
      serve: (_: string, handler: typeof served) => Effect.sync(() => (served = handler)),
      call: (_node: number, _tag: string, sent: unknown) => served(sent)
    }
    const forward = yield* Effect.provideService(makeForward(write, "test"), ClusterPeers, { rpc } as never)
    const body = JSON.stringify({ schema: avro(subject) })
    if (way === "local") yield* send(register(subject))
    else yield* forward!(1, { method: "POST", url: `/subjects/${subject}/versions`, body })
    yield* reader.catchUp(partition)
    expect(reader.registry.call("GET /subjects")).toEqual([written])
  })
)

it.effect("only a change is appended, and a permanent deletion is a tombstone", () =>
  Effect.gen(function* () {
    const { partition, reader, send } = yield* setUp
    for (const [run, response, endOffset] of [
      [register("a"), { id: 1 }, 1],
      [register("a"), { id: 1 }, 1],
      [request("DELETE", "/subjects/b"), { code: 40401 }, 1]
    ] as const) {
      expect([yield* send(run), partition.logEndOffset]).toMatchObject([response, endOffset])
      yield* reader.catchUp(partition)
    }
    for (const query of ["", "?permanent=true"]) {
      yield* send(request("DELETE", `/subjects/a${query}`))
      yield* reader.catchUp(partition)
    }
    expect(reader.registry.log).toContainEqual({ key: reader.registry.log[0]!.key, value: null })
  })
)

it.effect.each(["the leader changes", "the state starts over", "another client appends"])(
  "a decision is discarded, even a rejection, if %s meanwhile",
  (event) =>
    Effect.gen(function* () {
      for (const run of [register("a"), request("DELETE", "/subjects/a")]) {
        const { partition, reader, send } = yield* setUp
        const response = yield* send((state) => {
          if (event === "the leader changes") reader.placement = { ...reader.placement }
          else if (event === "the state starts over") reader.replayed = { ...reader.replayed }
          else new Responses().send(partition, "mirror", batchOf(1))
          return run(state)
        })
        expect(response).toEqual(failed("another client is writing to the topic, or its leader has changed"))
      }
    })
)

it.effect("a write stops waiting for the state when the leader changes", () =>
  Effect.gen(function* () {
    const { reader, send, begin, waitsFor } = yield* setUp
    yield* send(register("a"))
    const waiting = yield* begin(register("b"))
    yield* waitsFor(BEHIND)
    yield* reader.elect()
    expect(yield* Fiber.join(waiting)).toEqual(failed("its leader has changed"))
  })
)

it.effect("a failure says whether the write may have reached the log", () =>
  Effect.gen(function* () {
    const { disk, partition, send, begin } = yield* setUp
    const settings = { ...SETTINGS, minInsyncReplicas: 2 }
    partition.actor.signal({ _tag: "Configure", config: { replicas: 2, settings } })
    expect(yield* send(register("a"))).toEqual(failed("NOT_ENOUGH_REPLICAS"))
    partition.actor.signal({ _tag: "Configure", config: { replicas: 1 } })
    disk.manualSyncs = true
    const appended = yield* begin(register("a"))
    yield* until("the write is appended", () => partition.logEndOffset === 1)
    partition.close(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    expect(yield* Fiber.join(appended)).toEqual(failed("NOT_LEADER_OR_FOLLOWER", false))
    expect(yield* send(register("b"))).toEqual(failed("NOT_LEADER_OR_FOLLOWER"))
  })
)

it.effect("a change may have exactly max.message.bytes", () =>
  Effect.gen(function* () {
    const { partition, send } = yield* setUp
    const limitTo = (maxMessageBytes: number) =>
      partition.actor.signal({ _tag: "Configure", config: { settings: { ...SETTINGS, maxMessageBytes } } })
    limitTo(100)
    const { code, message } = yield* send(register("a"))
    expect([code, message]).toEqual([Code.SCHEMA_TOO_LARGE, expect.stringContaining("Raise max.message.bytes")])
    limitTo(Number(/has (\d+) bytes/.exec(message)![1]))
    expect(yield* send(register("a"))).toMatchObject({ id: 1 })
  })
)

it.effect("a write whose caller has left before its turn is not decided", () =>
  Effect.gen(function* () {
    const { disk, partition, reader, send, begin, waitsFor } = yield* setUp
    yield* send(register("a"))
    yield* begin(register("a"))
    yield* waitsFor(BEHIND)
    yield* Fiber.interrupt(yield* begin(request("DELETE", "/subjects/a")))
    disk.manualSyncs = true
    yield* reader.catchUp(partition)
    yield* waitsFor("messages")
    expect(partition.logEndOffset).toBe(1)
  })
)

it.effect("writes are rejected if too many wait, or the node stops", () =>
  Effect.gen(function* () {
    const { send, begin, waitsFor, stop } = yield* setUp
    const run = register("a")
    yield* send(run)
    yield* begin(run)
    yield* waitsFor(BEHIND)
    const waiting = yield* Effect.replicateEffect(begin(run), WRITES_MAX)
    expect(yield* send(run)).toMatchObject({ code: Code.UNAVAILABLE, message: expect.stringContaining("4096 writes") })
    yield* stop
    expect(yield* Fiber.join(waiting.at(-1)!)).toEqual(failed("the node is stopping"))
  })
)

it.effect("a defect fails its own write, and the others of the group may be repeated", () =>
  Effect.gen(function* () {
    const { send, sendAll } = yield* setUp
    const planted = () => {
      throw new Error("planted")
    }
    expect((yield* sendAll([register("b"), planted, register("c")])).responses).toMatchObject([
      failed("internal error"),
      { code: Code.STORE_FAILED, message: expect.stringContaining("Internal error") },
      failed("internal error")
    ])
    yield* Effect.andThen(turns(3), TestClock.adjust("1 second"))
    expect(yield* send(register("a"))).toMatchObject({ id: 1 })
  })
)

it.effect("concurrent writes share commits, and get the responses that they would get one by one", () =>
  Effect.gen(function* () {
    const post = (subject: string, schema: string, more = {}) =>
      ["POST", `/subjects/${subject}/versions`, { schema, ...more }] as const
    const references = [{ name: "Order", subject: "b", version: 1 }]
    const calls: ReadonlyArray<Readonly<Parameters<typeof request>>> = [
      post("a", avro("x")),
      post("a", avro("x", "y?")),
      post("a", avro("x")),
      post("a", avro("incompatible")),
      post("b", avro("x")),
      post(":.other:a", avro("z")),
      post("list", '{"type":"array","items":"Order"}', { references }),
      ["DELETE", "/subjects/b"],
      ["PUT", "/mode", { mode: "IMPORT" }],
      ["PUT", "/config/a", { compatibility: "NONE" }],
      post("c", avro("x")),
      post("a", avro("incompatible")),
      ["DELETE", "/subjects/a/versions/3"],
      post("a", avro("incompatible")),
      ["PUT", "/mode/moved", { mode: "IMPORT" }],
      post("moved", avro("m"), { id: 50, version: 5 }),
      post("moved", avro("n"), { id: 50, version: 6 }),
      post("d", avro("d")),
      ["PUT", "/config/d", { compatibility: "NONE" }],
      post("moved", avro("o"), { id: 40, version: 2 }),
      post("moved", avro("p"), { id: 41 })
    ]
    yield* TestClock.adjust("1 hour")
    const runs = calls.map((call) => request(...call))
    const [together, alone] = [yield* setUp, yield* setUp]
    const { responses, batches } = yield* together.sendAll(runs)
    const expected = yield* Effect.forEach(runs, (run) => alone.sendAll([run]))
    expect(responses).toEqual(expected.flatMap((one) => one.responses))
    expect(together.reader.registry.log).toEqual(alone.reader.registry.log)
    expect(batches[0]).toBe(6)
  })
)

it.effect("nothing of a group is visible or confirmed before its commit, or after a failed one", () =>
  Effect.gen(function* () {
    const { disk, partition, reader, begin } = yield* setUp
    disk.manualSyncs = true
    const incompatible = request("POST", "/subjects/a/versions", { schema: avro("other") })
    const independent = yield* begin(request("DELETE", "/subjects/a"))
    const calls = yield* Effect.forEach([register("a"), register("a"), incompatible, register("b")], begin)
    yield* until("the group is appended", () => partition.logEndOffset === 2)
    expect(yield* Fiber.join(independent)).toMatchObject({ code: Code.SUBJECT_NOT_FOUND })
    expect([reader.registry.state.subjects, reader.registry.state.highestIds.size]).toEqual([[], 0])
    partition.close(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    expect(yield* Fiber.joinAll(calls)).toEqual(
      [false, true, true, false].map((isUnchanged) => failed("NOT_LEADER_OR_FOLLOWER", isUnchanged))
    )
  })
)

it.effect("a group stays within max.message.bytes, and a write that is too large fails alone", () =>
  Effect.gen(function* () {
    const { partition, sendAll } = yield* setUp
    partition.actor.signal({ _tag: "Configure", config: { settings: { ...SETTINGS, maxMessageBytes: 750 } } })
    expect(yield* sendAll(["a", "b", "c", "d".repeat(300), "e"].map(register))).toMatchObject({
      responses: [{ id: 1 }, { id: 2 }, { id: 3 }, { code: Code.SCHEMA_TOO_LARGE }, { id: 4 }],
      batches: [2, 1, 1]
    })
  })
)

it.effect("a slow check ends its group, and is dropped if its caller leaves", () =>
  Effect.gen(function* () {
    const { partition, begin, waitsFor } = yield* setUp
    const endless: Run = function* (state) {
      while (true) yield* register("endless")(state)
    }
    const [first, slow, third] = yield* Effect.forEach([register("a"), endless, register("b"), register("c")], begin)
    yield* waitsFor("a schema is being checked")
    yield* turns(5)
    yield* TestClock.adjust(GROUP_MS_MAX)
    yield* Fiber.interrupt(slow!)
    expect(yield* Fiber.joinAll([first!, third!])).toMatchObject([{ id: 1 }, { id: 2 }])
    expect(partition.logEndOffset).toBe(2)
  })
)

it.effect("a group waits for a quorum, and may be stored after a defect in its append", () =>
  Effect.gen(function* () {
    const { partition, send } = yield* setUp
    const append = vi.spyOn(partition, "appendBatch").mockReturnValue(Effect.die("planted"))
    expect(yield* send(register("a"))).toEqual(failed("internal error", false))
    expect(append.mock.calls.map(([, acks]) => acks)).toEqual([-1])
  })
)

it.effect("a write that finds no room is not stored, and a deletion makes room", () =>
  Effect.gen(function* () {
    const stored = makeStoredState({ limitBytes: 2_000, fetchTargets: 0 })
    const { sendAll, reader } = yield* Effect.provideService(setUp, StoredState, stored)
    const full = { code: Code.NOT_PERMITTED, message: expect.stringContaining("no room for more schemas") }
    expect((yield* sendAll([register("a"), register("b"), register("a")])).responses).toMatchObject([
      { id: 1 },
      full,
      { id: 1 }
    ])
    expect(reader.registry.state.subjects).toEqual(["a"])
    for (const url of ["/subjects/a", "/subjects/a?permanent=true"]) yield* sendAll([request("DELETE", url)])
    expect((yield* sendAll([register("b")])).responses).toMatchObject([{ id: 2 }])
  })
)
