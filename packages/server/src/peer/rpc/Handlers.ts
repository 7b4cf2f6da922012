/** Runs the handlers of incoming calls: checks membership, limits their number, and supervises and traces them. */
import { type CallTag, type PayloadOf, PeerUnavailable } from "@chronik-effect/core/peer/RequestRpcs.ts"
import { type Context, Effect, Fiber, type Scope, type Tracer } from "effect"
import { supervise } from "../../actor/Supervisor.ts"
import type { Observability } from "../../observe/Observability.ts"
import { withParent } from "../../observe/Spans.ts"
import type { CallHandler, CallResult, PeerRpc } from "../PeerRpc.ts"

/** The maximum number of calls of one kind that are in progress for one node. */
export const INCOMING_REQUESTS_MAX = 2_048

const COMMIT = { fibers: "records to be committed", deferred: "records to be committed" }
const ARCHIVE = { name: "archive request", part: "archive", waits: { deferred: "an upload" } }
const TRACES = { name: "trace request", part: "admin", waits: {} }
/** The names of each call's fibers and spans. */
const FIBERS = {
  Transaction: { name: "transaction request", part: "transactions", waits: COMMIT },
  Share: { name: "share group request", part: "share groups", waits: COMMIT },
  WriteSchemas: { name: "schema write", part: "registry", waits: COMMIT },
  PlanRebuild: { name: "rebuild request", part: "peers", waits: {} },
  DescribeRelease: { name: "release request", part: "peers", waits: {} },
  ProducerAges: { name: "producer ages request", part: "peers", waits: {} },
  Traces: TRACES,
  ReplicaWrites: TRACES,
  WayInLog: TRACES,
  WayInGroups: { ...TRACES, waits: { deferred: "a coordinator" } },
  OwnInFlight: TRACES,
  NewTraces: TRACES,
  SearchTraces: TRACES,
  NodeWork: TRACES,
  MetadataTimes: TRACES,
  OwnTraffic: { name: "throughput request", part: "admin", waits: {} },
  OwnLoad: { name: "load request", part: "admin", waits: {} },
  OwnMetrics: { name: "metrics request", part: "admin", waits: {} },
  OwnFibers: { name: "fibers request", part: "admin", waits: {} },
  OwnEvents: { name: "events request", part: "admin", waits: {} },
  CheckAccessChanges: { name: "revocation request", part: "peers", waits: {} },
  ArchivePollHome: ARCHIVE,
  ArchiveCut: ARCHIVE,
  ArchiveUpload: ARCHIVE,
  ArchiveReport: ARCHIVE,
  ArchiveSync: ARCHIVE
} satisfies Record<CallTag, unknown>

interface Served<Tag extends CallTag> {
  readonly handler: CallHandler<Tag>
  readonly context: Context.Context<Scope.Scope | Observability>
  /** The number of calls in progress, by calling node. */
  readonly inProgress: Map<number, number>
}

const rejected = (message: string) => Effect.fail(new PeerUnavailable({ reason: "rejected", message }))

export class Handlers {
  readonly #served = new Map<CallTag, unknown>()
  readonly #isMember: (node: number) => boolean

  constructor(isMember: (node: number) => boolean) {
    this.#isMember = isMember
  }

  readonly serve: PeerRpc["Service"]["serve"] = (tag, handler) =>
    Effect.flatMap(Effect.context<Scope.Scope | Observability>(), (context) => {
      this.#served.set(tag, { handler, context, inProgress: new Map() } satisfies Served<typeof tag>)
      return Effect.addFinalizer(() => Effect.sync(() => this.#served.delete(tag)))
    })

  accepts(from: number, tag: CallTag): boolean {
    return this.#served.has(tag) && this.#isMember(from)
  }

  run<Tag extends CallTag>(from: number, tag: Tag, payload: PayloadOf<Tag>, parent?: Tracer.AnySpan): CallResult<Tag> {
    return Effect.suspend((): CallResult<Tag> => {
      if (!this.accepts(from, tag)) {
        return rejected(`the node is starting or stopping, or does not know node ${from} as a member`)
      }
      const { handler, context, inProgress } = this.#served.get(tag) as Served<Tag>
      const { name, part, waits } = FIBERS[tag]
      const count = (change: number) => Effect.sync(() => inProgress.set(from, (inProgress.get(from) ?? 0) + change))
      if ((inProgress.get(from) ?? 0) >= INCOMING_REQUESTS_MAX) return rejected(`the node has too many ${name}s`)
      let result: CallResult<Tag> | undefined
      const handled = Effect.match(
        traced(
          Effect.suspend(() => handler(payload, from)),
          tag,
          payload,
          parent
        ),
        {
          onSuccess: (value) => (result = Effect.succeed(value)),
          onFailure: (error) => (result = Effect.fail(error))
        }
      )
      const started = supervise({ name: `${name} from node ${from}`, part, waits, restart: "never" }, handled)
      return Effect.flatMap(
        Effect.acquireUseRelease(Effect.andThen(count(1), Effect.setContext(started, context)), Fiber.await, (fiber) =>
          Effect.andThen(Fiber.interrupt(fiber), count(-1))
        ),
        () => result ?? Effect.fail(new PeerUnavailable({ reason: "lost", message: `the node aborted the ${name}` }))
      )
    })
  }
}

/** Transactions, share groups and uploads continue their caller's trace. */
const traced = <A, E>(
  effect: Effect.Effect<A, E>,
  tag: CallTag,
  payload: PayloadOf<CallTag>,
  parent: Tracer.AnySpan | undefined
): Effect.Effect<A, E> => {
  if (tag === "ArchiveUpload") return withParent(parent)(effect)
  if (parent === undefined || !("request" in payload)) return effect
  const attributes = { "chronik.command": payload.request._tag }
  return Effect.withSpan(effect, FIBERS[tag].name, { parent, kind: "server", attributes, captureStackTrace: false })
}
