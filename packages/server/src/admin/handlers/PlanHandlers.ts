/** Admin handlers that make and apply plans with the caller's identity, and the warnings for calls without a plan. */

import { type ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import { InvalidInput, type ResourceError } from "@chronik-effect/core/admin/AdminErrors.ts"
import type { Input } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { printable } from "@chronik-effect/core/base/Printable.ts"
import { makeUuid } from "@chronik-effect/core/base/Uuid.ts"
import type { Finding } from "@chronik-effect/core/model/Reason.ts"
import type { Requester } from "@chronik-effect/core/security/Authorizer.ts"
import { Attempts } from "@chronik-effect/plans/engine/Attempts.ts"
import { applyOnce, findingsOf, prepare } from "@chronik-effect/plans/engine/Engine.ts"
import { type Change, type ChangeOf, fingerprint, isWarning, type Kind } from "@chronik-effect/plans/engine/Plan.ts"
import { abortIfHanging } from "@chronik-effect/plans/kinds/AbortTransaction.ts"
import { KINDS } from "@chronik-effect/plans/kinds/Kinds.ts"
import { type Move, resetGroup } from "@chronik-effect/plans/kinds/ResetKind.ts"
import { withSchemaAccess } from "@chronik-effect/plans/kinds/SchemaAccess.ts"
import { SCHEMA_KINDS } from "@chronik-effect/plans/kinds/SchemaKinds.ts"
import { finishUpgrade } from "@chronik-effect/plans/kinds/Versions.ts"
import { runtime } from "@chronik-effect/platform/runtime/Runtime.ts"
import { Clock, Context, Effect } from "effect"
import { capitalize } from "effect/String"
import { Upgrade } from "../../cluster/Upgrade.ts"
import { NodeConfig } from "../../config/NodeConfig.ts"
import { adminErrorOf, type InternalClient, makeInternalClient } from "../caller/InternalClient.ts"
import type { NodeRegistry } from "./NodeRegistry.ts"
import { withFindings } from "./RowFindings.ts"
import { fromRegistry, withRegistry } from "./SchemaHandlers.ts"
import { inTurn } from "./Turns.ts"
import { upgradeHandlers } from "./UpgradeHandlers.ts"

type Use<A> = <Target, E>(
  kind: Kind<Change, unknown, unknown, Target, E>,
  target: Target
) => Effect.Effect<A, E | ClientError>

/** Runs a function with the kind of a call, and with the client that this kind works on. */
type WithKind = <A>(call: Change["call"], use: Use<A>) => Effect.Effect<A, typeof ResourceError.Type>

const isSchemaCall = (call: string): call is keyof typeof SCHEMA_KINDS => Object.hasOwn(SCHEMA_KINDS, call)

const kindsOver = Effect.fnUntraced(function* (
  kafka: InternalClient,
  registry: NodeRegistry | undefined,
  unrestricted: InternalClient = kafka
) {
  const { FinishUpgrade } = upgradeHandlers(yield* Upgrade)
  const perform = () =>
    Effect.mapError(FinishUpgrade(), ({ _tag, message }) =>
      clientError(_tag === "Unavailable" ? "timeout" : "unsupported", message)
    )
  const abortTransaction = abortIfHanging(yield* Effect.orDie(unrestricted(Effect.succeed)))
  const kinds = { ...KINDS, abortTransaction, finishUpgrade: { ...finishUpgrade, perform } }
  const own = kafka.isUser && registry?.kind === "built-in" ? yield* Effect.orDie(kafka(Effect.succeed)) : undefined
  const withKind: WithKind = (call, use) => {
    if (!isSchemaCall(call)) return kafka((client) => use(kinds[call], client))
    return Effect.flatMap(withRegistry(registry, Effect.succeed), (client) =>
      Effect.mapError(use(own ? withSchemaAccess(SCHEMA_KINDS[call], own) : SCHEMA_KINDS[call], client), (error) =>
        error._tag === "ClientError" ? adminErrorOf(error) : fromRegistry(error)
      )
    )
  }
  return withKind
})

/** Plans for the same resource take turns, so that the second one sees what the first one has changed. */
function resourceOf(change: Change): string {
  if ("group" in change) return `group ${change.group}`
  if ("topic" in change) return `topic ${change.topic}`
  if ("transactionalId" in change) return `transaction ${change.transactionalId}`
  if ("subject" in change) return `subject ${change.subject}`
  return change.call === "alterConfigs" ? `${change.kind} ${change.name}` : "cluster"
}

/** Consumers restore the basis of these plans when they read up to their old offsets again. */
const REPEATABLE: ReadonlyArray<Change["call"]> = ["resetGroup", "deleteOffsets", "deleteGroup"]
const UNKNOWN_PLAN =
  "This plan may have been applied already: it is from before a restart, or an old plan of another node. Nothing was " +
  "changed. Make a new plan."

/** A plan returns only its id, its change and its basis, and may return to another node. So the basis has its warnings. */
const WARNINGS = "the warnings to confirm"

const unconfirmed = (warnings: string): InvalidInput =>
  new InvalidInput({
    message: `Nothing was changed, because this looks like a mistake. ${printable(warnings)} To confirm it, add "yes": true to the plan.`,
    reason: { _tag: "confirmation-needed" }
  })

/** Each call of a user has new handlers, so the attempts belong to the node. */
const attemptsByNode = new WeakMap<object, Attempts>()

export const planHandlers = Effect.fnUntraced(function* (
  kafka: InternalClient,
  registry: NodeRegistry | undefined,
  user: Requester | undefined,
  unrestricted: InternalClient
) {
  const [withKind, node] = [yield* kindsOver(kafka, registry, unrestricted), yield* NodeConfig]
  const clock = yield* Clock.Clock
  const attempts = attemptsByNode.getOrInsertComputed(
    node,
    () => new Attempts(node.nodeId, makeUuid(runtime.randomBytes(16)))
  )
  return {
    Plan: (change: Change) =>
      withKind(change.call, (kind, target) =>
        Effect.map(prepare(kind, target, change), ({ plan }) => ({
          ...plan,
          id: attempts.nextId(clock.currentTimeMillisUnsafe()),
          basis: { ...plan.basis, ...(plan.warnings.length > 0 && { [WARNINGS]: plan.warnings.join(" ") }) }
        }))
      ),
    ApplyPlan: ({ id, change, yes, basis: { [WARNINGS]: warnings, ...basis } }: Input<"ApplyPlan">) => {
      if (warnings !== undefined && yes !== true) return Effect.fail(unconfirmed(warnings))
      const key = JSON.stringify([user?.principal, id, resourceOf(change), fingerprint(change)])
      const isUnknown = attempts.find(key) === undefined && attempts.mayHaveMissed(id, clock.currentTimeMillisUnsafe())
      if (isUnknown && REPEATABLE.includes(change.call))
        return Effect.fail(adminErrorOf(clientError("stale", UNKNOWN_PLAN)))
      return inTurn(
        resourceOf(change),
        withKind(change.call, (kind, target) => applyOnce(kind, target, { change, basis }, attempts, key))
      )
    }
  }
})

type Handler = (request: { readonly dryRun?: boolean } | undefined) => Effect.Effect<unknown, unknown>

/** The result of `resetPartition` has its own findings. */
const WARNED = Object.keys({ ...KINDS, ...SCHEMA_KINDS }).filter((call) => call !== "resetPartition")

/** Adds a warning to the response of the present call. */
export const WarnCaller = Context.Reference<((warning: string) => void) | undefined>("chronik/admin/WarnCaller", {
  defaultValue: () => undefined
})

/** The node's observation can name groups and topics that a user may not see. */
const FOR_USER = `The node's log has the reasons. To see them before a change, call "plan".`

/** A user who may reset a group may lack access to its queue, and the denial would reach the audit log. */
const resetAsUser: typeof resetGroup = {
  ...resetGroup,
  observe: (client, change, look) =>
    resetGroup.observe(client, change, (check, observation) =>
      check._tag === "group-jobs" || check._tag === "held-records" ? Effect.undefined : look(check, observation)
    )
}

/**
 * Makes each destructive call report the warnings that its plan would have shown. The clients must be the node's, so that
 * the audit log shows no denial of something that the user never asked for. A reset also returns its findings, as far as
 * its caller may see them.
 */
export const withWarnings = Effect.fnUntraced(function* <Handlers extends object>(
  handlers: Handlers,
  kafka: InternalClient,
  registry: NodeRegistry | undefined,
  user: Requester | undefined
) {
  const withKind = yield* kindsOver(kafka, registry)
  const own = user && (yield* makeInternalClient(user))
  const reset = Effect.fnUntraced(function* (
    change: ChangeOf<"resetGroup">,
    call: Effect.Effect<unknown, unknown>,
    findings: ReadonlyArray<Finding>
  ) {
    const visible = own ? yield* own((client) => findingsOf(resetAsUser, client, change)) : findings
    // The handler of `ResetGroup` returns the moves.
    return withFindings((yield* call) as ReadonlyArray<Move>, visible)
  })
  const warning = (call: string, handler: Handler): Handler =>
    Effect.fnUntraced(function* (request) {
      if (request?.dryRun && call !== "resetGroup") return yield* handler(request)
      // A change is the name of a call with the request of that call.
      const change = { ...request, call } as Change
      const findings = yield* withKind(change.call, (kind, target) => findingsOf(kind, target, change))
      const warnings = findings.filter(isWarning).map(({ message }) => message)
      const result = yield* change.call === "resetGroup" ? reset(change, handler(request), findings) : handler(request)
      if (warnings.length === 0 || request?.dryRun) return result
      const [doubt, reasons] = [`The admin call ${call} may be a mistake.`, printable(warnings.join(" "))]
      const warnCaller = yield* WarnCaller
      warnCaller?.(`${doubt} ${user === undefined ? reasons : FOR_USER}`)
      yield* Effect.logWarning(`${doubt} ${reasons}`)
      return result
    })
  const wrapped = WARNED.map((call) => [
    capitalize(call),
    warning(call, Reflect.get(handlers, capitalize(call)) as Handler)
  ])
  const all: Handlers = { ...handlers, ...Object.fromEntries(wrapped) }
  return all
})
