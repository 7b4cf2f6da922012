/** Serves the testing calls on the admin port. Each one runs the part of the kit that a test in this process would use. */

import { mkdtemp } from "node:fs/promises"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { RegistryError } from "@chronik-effect/client/registry/RegistryCalls.ts"
import { InvalidInput, NotFound, type Unavailable } from "@chronik-effect/core/admin/AdminErrors.ts"
import {
  type ClientRequest,
  Failed,
  type FaultState,
  type StoredRecord,
  type TestingInput,
  TestingRpcs,
  TestingViews,
  TimedOut,
  WAIT_MS_MAX
} from "@chronik-effect/core/admin/TestingRpcs.ts"
import { checkArgument, integer, rejectedArgumentOf } from "@chronik-effect/core/base/Arguments.ts"
import { adminErrorOf } from "@chronik-effect/server/admin/caller/InternalClient.ts"
import { type CallGroup, serveCalls } from "@chronik-effect/server/admin/calls/AdminCalls.ts"
import { fromRegistry } from "@chronik-effect/server/admin/handlers/SchemaHandlers.ts"
import { Effect, type Scope } from "effect"
import { withSignal } from "../harness/CallerSignal.ts"
import { evictMembers } from "../harness/Eviction.ts"
import type { InstalledFault } from "../harness/FaultTable.ts"
import { fillDisk } from "../harness/FullDisk.ts"
import type { Harness } from "../harness/Harness.ts"
import { saveSnapshot, takeSnapshot } from "../harness/Snapshot.ts"
import type { TestNode } from "../harness/TestNode.ts"
import { WaitTimeoutError } from "../harness/WaitLimit.ts"
import { waitForHits } from "../operations/FaultCalls.ts"
import { NoDestination } from "../operations/Producing.ts"
import { durationMs } from "../rules/Duration.ts"
import type { FaultRule } from "../rules/FaultRule.ts"
import type { LoggedRequest } from "../rules/LoggedRequest.ts"
import { checkRule, errorName } from "../rules/RuleChecks.ts"
import type { RedeliverOptions } from "./Group.ts"
import { caughtUp } from "./Group.ts"
import { makeKit } from "./KitParts.ts"
import { produceInOrder } from "./Produce.ts"
import type { RecordsOptions, TopicRecord } from "./Records.ts"
import type { RequestQuery } from "./Requests.ts"

/** The checks name the fields of an argument with this name without a prefix, as a call has them. */
const FLAT = "options"

/** A call has no function name to show, and has the fields of a filter at its top level. */
function messageOf(error: Error): string {
  const argument = rejectedArgumentOf(error)
  return argument?.check(argument.value, argument.name === "filter" ? FLAT : argument.name) ?? error.message
}

/** The kit rejects a wrong argument with a `TypeError` or a `RangeError`. */
const rejectionOf = (error: unknown): InvalidInput | Failed => {
  const message = error instanceof Error ? messageOf(error) : String(error)
  return error instanceof TypeError || error instanceof RangeError
    ? new InvalidInput({ message })
    : new Failed({ message })
}

const attempt = <A>(run: () => A | Promise<A>): Effect.Effect<A, InvalidInput | Failed> =>
  Effect.tryPromise({ try: async () => run(), catch: rejectionOf })

const WARNINGS_MAX = 100

/** Runs a wait with the timeout of its call, until the caller disconnects. */
const waiting = <A>(timeout: number | string | undefined, run: (options: { timeout?: number }) => Promise<A>) =>
  Effect.tryPromise({
    try: async (signal) => {
      if (timeout === undefined) return withSignal(signal, () => run({}))
      const ms = durationMs("timeout", timeout)
      if (ms > WAIT_MS_MAX) throw new RangeError(`timeout must be at most ${WAIT_MS_MAX / 60_000} minutes.`)
      return withSignal(signal, () => run({ timeout: ms }))
    },
    catch: (error) =>
      error instanceof WaitTimeoutError ? new TimedOut({ message: error.message }) : rejectionOf(error)
  })

const stateOf = ({ id, definition, hits, waiting, isArmed }: InstalledFault): FaultState => ({
  id,
  description: definition.description,
  hits,
  held: waiting.size,
  active: isArmed
})

function faultById({ faults }: Harness, id: number): InstalledFault {
  const fault = faults.find(id)
  if (fault !== undefined) return fault
  throw new Error(`There is no fault ${id}. Use an id that adding a fault has returned.`)
}

function ruleOf({ after, error, delay, disconnect, hold, evict, ...match }: TestingInput<"AddFault">): FaultRule {
  const [action, ...others] = [
    ...(error === undefined ? [] : [{ type: "error", error }]),
    ...(delay === undefined ? [] : [{ type: "delay", ms: durationMs("delay", delay) }]),
    ...Object.entries({ disconnect, hold, evict }).flatMap(([type, isSet]) => (isSet === true ? [{ type }] : []))
  ]
  if (action === undefined || others.length > 0) {
    throw new TypeError("A fault needs exactly one action: error, delay, disconnect, hold or evict.")
  }
  if (error !== undefined) checkArgument("error()", "error", error, errorName)
  const rule = { ...match, action, phase: after === true ? "after" : "before" } as FaultRule
  checkRule(rule, FLAT)
  return rule
}

/** The checks of `AddFault` and `AdvanceClock` that need no broker, for the dry runs of the `testing` commands. */
export const checkFault = (input: TestingInput<"AddFault">): Promise<unknown> =>
  Effect.runPromise(attempt(() => ruleOf(input)))
export const checkAdvance = (by: number | string): Promise<unknown> =>
  Effect.runPromise(attempt(() => durationMs("by", by)))

const faultHandlers = (harness: Harness) => {
  const remove = (fault: InstalledFault): FaultState => {
    fault.remove()
    return stateOf(fault)
  }
  return {
    AddFault: (input: TestingInput<"AddFault">) => attempt(() => stateOf(harness.faults.add(ruleOf(input)))),
    FillDisk: () => attempt(() => stateOf(fillDisk(harness))),
    Faults: () => attempt(() => harness.faults.all.map(stateOf)),
    RemoveFault: ({ id }: TestingInput<"RemoveFault">) => attempt(() => remove(faultById(harness, id))),
    OpenGate: ({ id }: TestingInput<"OpenGate">) =>
      attempt(() => {
        const fault = faultById(harness, id)
        if (fault.definition.rule?.action.type === "hold") return remove(fault)
        throw new TypeError(`Fault ${id} [${fault.definition.description}] is not a gate. To end it, remove it.`)
      }),
    WaitForHits: ({ id, count = 1, timeout }: TestingInput<"WaitForHits">) =>
      waiting(timeout, async (options) => {
        checkArgument("waitForHits()", "count", count, integer(1))
        const fault = faultById(harness, id)
        await waitForHits(harness, fault, count, options.timeout)
        return stateOf(fault)
      })
  }
}

function produceRecords(harness: Harness, { topic, records, ...schemas }: TestingInput<"ProduceRecords">) {
  const { keySchema: key, valueSchema: value } = schemas
  const outgoing = records.map((record) => ({ ...record, partition: record.partition }))
  return produceInOrder(harness, topic, outgoing, (key ?? value) && { key, value })
}

/** A write fails with the same errors as the admin call `Produce`. */
function writeErrorOf(error: unknown): InvalidInput | NotFound | Unavailable | Failed {
  if (error instanceof ClientError) return adminErrorOf(error)
  if (error instanceof RegistryError) return fromRegistry(error)
  if (!(error instanceof NoDestination)) return rejectionOf(error)
  return new NotFound({ message: error.message, code: "UNKNOWN_TOPIC_OR_PARTITION" })
}

const storedRecordOf = (record: TopicRecord): StoredRecord => {
  const { keyBytes, valueBytes, headerBytes, decodedKey, decodedValue } = record
  return {
    ...record,
    keyBytes,
    valueBytes,
    headerBytes,
    ...(decodedKey && { decodedKey }),
    ...(decodedValue && { decodedValue })
  }
}

/** A replacer for `JSON.stringify`. It reads the value from its holder, because a `Buffer` has already become an object. */
function asJson(this: Readonly<Record<string, unknown>>, key: string, value: unknown): unknown {
  const original = this[key]
  if (original instanceof Uint8Array) return key === "records" ? undefined : Buffer.from(original).toString("base64")
  if (key === "records" && Array.isArray(original) && original[0] instanceof Uint8Array) return undefined
  return typeof value === "bigint" ? String(value) : value
}

const clientRequestOf = (request: LoggedRequest): ClientRequest => JSON.parse(JSON.stringify(request, asJson))

/** In a call, an undefined field is an absent one. The kit checks the others. */
const queryOf = (filter: object): RequestQuery =>
  Object.fromEntries(Object.entries(filter).filter(([, value]) => value !== undefined))

const handlersOf = (node: TestNode) => {
  const { harness } = node
  const kit = makeKit(harness)
  // `WaitUntilCaughtUp` has an empty result, so `TestingStatus` returns its warnings.
  let warnings: ReadonlyArray<string> = []
  const keep = (found: ReadonlyArray<string>): void => {
    warnings = [...new Set([...warnings, ...found])].slice(-WARNINGS_MAX)
  }
  // The casts are safe, because the kit checks its arguments, and takes an undefined field as absent.
  return TestingRpcs.of({
    ...faultHandlers(harness),
    TestingStatus: () =>
      attempt(() =>
        harness.inTurn(async () => {
          if (node.running === undefined) throw new Error("The broker is stopped. Start or restart it.")
          return {
            bootstrap: node.running.bootstrap,
            elapsedMs: kit.clock.elapsed,
            waitTimeoutMs: harness.waitTimeoutMs,
            ...(warnings.length > 0 && { warnings })
          }
        })
      ),
    ClearFaults: () => attempt(kit.faults.clear),
    VerifyFaults: () => attempt(kit.faults.verify),
    Evict: ({ group, member }) => attempt(async () => ({ memberIds: await evictMembers(harness, group, member) })),
    DisconnectAll: () => attempt(() => ({ connections: kit.faults.disconnectAll() })),
    Reset: () =>
      attempt(() => {
        warnings = []
        return kit.reset()
      }),
    Restart: ({ crash = false }) => Effect.asVoid(attempt(() => harness.inTurn(() => node.restart({ crash })))),
    AdvanceClock: ({ by, transactions = false, timeout }) =>
      waiting(timeout, async (options) => {
        await kit.clock.advance(durationMs("by", by), { transactions, ...options })
        return { elapsedMs: kit.clock.elapsed }
      }),
    // The caller cannot choose the path, because the admin port must not write to arbitrary places on the host.
    Save: () =>
      attempt(async () => saveSnapshot(await takeSnapshot(harness), await mkdtemp(join(tmpdir(), "chronik-saved-")))),
    Requests: (filter) => attempt(() => kit.requests(queryOf(filter)).map(clientRequestOf)),
    WaitForRequest: ({ timeout, ...filter }) =>
      waiting(timeout, (options) => kit.waitForRequest(queryOf(filter), options).then(clientRequestOf)),
    ProduceRecords: (input) => Effect.tryPromise({ try: () => produceRecords(harness, input), catch: writeErrorOf }),
    TopicRecords: ({ topic, ...which }) =>
      attempt(async () => (await kit.topic(topic).records(which as RecordsOptions)).map(storedRecordOf)),
    WaitForRecords: ({ topic, count, timeout, ...which }) =>
      waiting(timeout, async (options) => {
        const records = await kit.topic(topic).waitForRecords(count, { ...(which as RecordsOptions), ...options })
        return records.map(storedRecordOf)
      }),
    WaitUntilReady: ({ group, members, timeout }) =>
      waiting(timeout, (options) =>
        kit.group(group).waitUntilReady(members === undefined ? options : { members, ...options })
      ),
    WaitUntilCaughtUp: ({ group, topic, timeout }) =>
      waiting(timeout, (options) =>
        caughtUp(harness, kit.group(group).id, topic === undefined ? options : { topic, ...options }).then(keep)
      ),
    Redeliver: ({ group, timeout, ...choice }) =>
      waiting(timeout, (options) => kit.group(group).redeliver({ ...(choice as RedeliverOptions), ...options })),
    WaitForDeliveries: ({ group, counts, timeout }) =>
      waiting(timeout, (options) => kit.group(group).waitForDeliveries(counts, options)),
    GroupDeliveries: ({ group }) => attempt(() => kit.group(group).deliveries()),
    GroupLag: ({ group }) => attempt(async () => ({ lag: await kit.group(group).lag() }))
  })
}

/** Serves the testing calls until the scope closes. */
export const serveTestingCalls = (node: TestNode): Effect.Effect<CallGroup, never, Scope.Scope> =>
  Effect.map(serveCalls(TestingRpcs, TestingRpcs.toLayer(handlersOf(node))), (calls) => ({
    rpcs: TestingRpcs.requests,
    views: TestingViews.requests,
    calls: Effect.succeed(calls)
  }))
