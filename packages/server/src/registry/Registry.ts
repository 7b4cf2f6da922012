/**
 * The schema registry of one run of a node. It serves reads from the node's own state (`SchemaLog`), and takes writes to
 * the writer on the node that leads `_schemas`.
 *
 * A read first waits until the state is current, so a client sees on every node what it has registered on one. A
 * lookup by id does not wait if it finds its schema, so consumers keep working while the topic is unavailable.
 */

import type { RegistryRequest, RegistryResponse } from "@chronik-effect/client/registry/RegistryTransport.ts"
import type { RecentAdders } from "@chronik-effect/core/memory/RecentAdders.ts"
import { SCHEMAS_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"
import type { Requester } from "@chronik-effect/core/security/Authorizer.ts"
import { UNRESTRICTED } from "@chronik-effect/schemas/registry/Call.ts"
import { Code, RegistryError } from "@chronik-effect/schemas/registry/RegistryError.ts"
import type { Plan, Step } from "@chronik-effect/schemas/registry/Route.ts"
import { planOf } from "@chronik-effect/schemas/registry/Router.ts"
import { Cause, Effect, Fiber, Option, type Scope, Semaphore } from "effect"
import { AccessControl } from "../access/AccessControl.ts"
import { StoredState } from "../memory/StoredState.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import { type Authenticator, CurrentAuthenticator } from "../network/Authenticator.ts"
import type { RegistryHealth, RegistryPort } from "../network/RegistryPort.ts"
import { ClusterPeers } from "../peer/PeerRpc.ts"
import { withPermissions } from "./Access.ts"
import { makeWriteLimits, withinRequestTime } from "./RequestLimits.ts"
import { SchemaLog } from "./SchemaLog.ts"
import { makeWriter, type Write, writeFailed } from "./SchemaWriter.ts"
import { sharingRuns } from "./SharedRuns.ts"
import { attempt, makeRunners, type RunTask } from "./Tasks.ts"
import { makeParameterWarnings } from "./UnknownParameters.ts"
import { makeValidate } from "./Validation.ts"
import { type Forward, makeWrites, WRITE_MS_MAX } from "./Writes.ts"

export interface Registry extends Omit<RegistryPort, "url"> {
  /** Serves a request of the REST API. Without a requester, it has the node's own permissions. */
  readonly respond: (request: RegistryRequest, requester?: Requester) => Effect.Effect<RegistryResponse>
  readonly authenticator: Authenticator | undefined
}

/** How long a read waits for a current state, unless the node is still loading the topic. */
const CATCH_UP_MS = 5_000
/** The reads that wait for the topic at once. One event can complete all of them in the same tick. */
const CATCH_UPS_MAX = 128
const PROBE_MS = 2_000

export const NOT_RUNNING = new RegistryError(
  Code.UNAVAILABLE,
  "The node is starting or stopping. Try again in a moment."
)
const DEFECT = new RegistryError(Code.STORE_FAILED, "Internal error. See the node's log for details.")

const makeRead = Effect.fnUntraced(function* (log: SchemaLog, runTask: RunTask) {
  const catchUp = Semaphore.makeUnsafe(CATCH_UPS_MAX).withPermit(yield* sharingRuns(log.catchUp))
  const now = <A>(run: Step<A>) => Effect.suspend(() => runTask(run(log.replayed.state)))
  const current = Effect.fnUntraced(function* <A>(run: Step<A>) {
    const timeoutMs = log.replayed.isLoaded ? CATCH_UP_MS : WRITE_MS_MAX
    if (Option.isSome(yield* Effect.timeoutOption(catchUp, timeoutMs))) return yield* now(run)
    const unavailable = new RegistryError(
      Code.NO_LEADER,
      `This node cannot read the topic ${SCHEMAS_TOPIC} (${log.obstacle}). Check "chronik-effect cluster status", and try again.`
    )
    return yield* Effect.fail(unavailable)
  })
  const atOnce = <A>(run: Step<A>) =>
    Effect.catchIf(
      now(run),
      ({ code }) => code !== Code.BAD_REQUEST,
      () => current(run)
    )
  return { atOnce, current }
})

const probe = Effect.fnUntraced(function* (log: SchemaLog): Effect.fn.Return<RegistryHealth> {
  if (log.placement === undefined) return "readable"
  if (log.placement.leader < 0 && !log.replayed.isLoaded) return "awaits-nodes"
  return Option.isSome(yield* Effect.timeoutOption(log.catchUp, PROBE_MS)) ? "readable" : "unreadable"
})

/** Serves the writes of other nodes, and returns the function that forwards one. A standalone node has none. */
export const makeForward = Effect.fnUntraced(function* (write: Write, clusterId: string) {
  const peers = (yield* ClusterPeers)?.rpc
  if (peers === undefined) return undefined
  const handle = (request: RegistryRequest) =>
    attempt(() => planOf(request, UNRESTRICTED, { clusterId, isForwarded: true })).pipe(
      Effect.flatMap(({ run }) => write(run)),
      Effect.map((body): RegistryResponse => ({ status: 200, body })),
      Effect.catch((error) => (error instanceof RegistryError ? Effect.succeed(error.response) : Effect.fail(error)))
    )
  yield* peers.serve("WriteSchemas", handle)
  const forward: Forward = (node, { method, url, body }) =>
    Effect.mapError(peers.call(node, "WriteSchemas", { method, url, body }), (error) =>
      error._tag === "WriteFailed" ? error : writeFailed(error.message, error.reason !== "lost")
    )
  return forward
})

/** The writer may be on another node, so the size of the request stands for what it has added. */
const noteAdder = (adders: RecentAdders, { method, body }: RegistryRequest, requester: Requester | undefined): void => {
  if (body !== undefined) adders.add(method === "POST" ? "schema_bytes" : "schema_settings", requester, body.length)
}

export const makeRegistry = Effect.fnUntraced(function* (highestIds: Map<string, number>) {
  const access = yield* AccessControl
  const store = yield* MetadataStore
  const { clusterId } = store.image()
  const log = yield* SchemaLog.make(highestIds)
  const runners = yield* makeRunners
  const write = yield* makeWriter(log, runners.writes)
  // Requests run in the node's context, and end with the node. The port may outlive it.
  const runFork = Effect.runForkWith(yield* Effect.context<Scope.Scope>())
  const inScope = Fiber.runIn(yield* Effect.scope)
  const fork = <A>(effect: Effect.Effect<A>): Fiber.Fiber<A> => inScope(runFork(effect))
  const writeAtLeader = yield* makeWrites(log, write, yield* makeForward(write, clusterId))
  const read = yield* makeRead(log, runners.reads)
  const withinWriteLimits = makeWriteLimits()
  const { adders } = (yield* StoredState).account
  const warnAboutParameters = makeParameterWarnings()
  const execute = Effect.fnUntraced(function* (plan: Plan, request: RegistryRequest, requester: Requester | undefined) {
    yield* warnAboutParameters(request.url)
    if (plan.kind !== "write") {
      return {
        status: 200,
        body: (yield* plan.kind === "immutable" ? read.atOnce(plan.run) : read.current(plan.run)).body
      }
    }
    // Every serializer registers its schema when it starts. That needs no writer.
    const repeated = plan.repeated && (yield* read.current(plan.repeated))
    if (repeated !== undefined) return { status: 200, body: repeated.body }
    const url = plan.url?.() ?? request.url
    const audit = (status?: number): void =>
      access.audit?.logSchemaChange(requester, `${request.method} ${url}`, status)
    const response = yield* writeAtLeader({ ...request, url }, plan.run).pipe(
      Effect.catch((error) => Effect.succeed(error.response)),
      Effect.onInterrupt(() => Effect.sync(() => audit()))
    )
    audit(response.status)
    if (response.status === 200) noteAdder(adders, request, requester)
    return response
  })
  const respond: Registry["respond"] = (request, requester) =>
    withPermissions(access, store, requester, (permissions) =>
      attempt(() => planOf(request, permissions, { clusterId })).pipe(
        Effect.flatMap((plan) =>
          (plan.kind === "write" ? withinWriteLimits : withinRequestTime)(execute(plan, request, requester))
        )
      )
    ).pipe(
      Effect.catch((error) => Effect.succeed(error.response)),
      Effect.catchDefect((defect) =>
        Effect.as(
          Effect.logError(`A request to the schema registry failed: ${Cause.pretty(Cause.die(defect))}`),
          DEFECT.response
        )
      ),
      (effect) =>
        Effect.acquireUseRelease(
          Effect.sync(() => fork(effect)),
          Fiber.await,
          Fiber.interrupt
        ),
      Effect.map((exit) => (exit._tag === "Success" ? exit.value : NOT_RUNNING.response))
    )
  const registry: Registry = {
    respond,
    probe: probe(log),
    validate: makeValidate(log),
    authenticator: yield* CurrentAuthenticator
  }
  return registry
})
