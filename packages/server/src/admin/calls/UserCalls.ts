/**
 * Runs the admin calls of users, on an RPC server of their own that has no handler with the node's permissions.
 *
 * Each call gets new handlers and a new Kafka client with the user's principal and host, so nothing is shared between
 * users or outlives the call. A change that has started completes, but a stream ends as soon as its user loses access.
 */

import type { RegistryTransport } from "@chronik-effect/client/registry/RegistryTransport.ts"
import { type AdminError, Forbidden, Unauthorized, withDenials } from "@chronik-effect/core/admin/AdminErrors.ts"
import { type AdminRpc, AdminRpcs } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { CONTROL, INSPECT, needsOf } from "@chronik-effect/core/admin/Needs.ts"
import type { AdminReason } from "@chronik-effect/core/model/AdminReason.ts"
import type { Need } from "@chronik-effect/core/security/Denial.ts"
import { principalText } from "@chronik-effect/core/security/Principal.ts"
import { Clock, Context, Effect, Queue, type Scope, Stream } from "effect"
import { RpcGroup, RpcSchema } from "effect/rpc"
import { AccessControl, type NodeAccess } from "../../access/AccessControl.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import { RegistryPort } from "../../network/RegistryPort.ts"
import { isDenial } from "../caller/InternalClient.ts"
import { allowsOf, denialMessage, denialReason, furtherNeedsOf } from "../caller/Permissions.ts"
import { type HandlerServices, handlersFor } from "../handlers/AdminHandlers.ts"
import { nodeRegistry } from "../handlers/NodeRegistry.ts"
import type { OpenStreams } from "../handlers/RecordHandlers.ts"
import { type AdminCalls, serveCalls } from "./AdminCalls.ts"
import type { AdminUser } from "./Login.ts"

class CurrentUser extends Context.Service<CurrentUser, AdminUser>()("chronik/admin/CurrentUser") {}

type Denied = Forbidden | Unauthorized

/** Fails unless the user's credentials are still valid and the user has the permissions. */
export const demand = Effect.fnUntraced(function* (
  user: AdminUser,
  tag: string,
  needs: ReadonlyArray<Need>
): Effect.fn.Return<void, Denied, AccessControl> {
  if (!user.isValid() || (user.expiresMs ?? Number.POSITIVE_INFINITY) <= (yield* Clock.currentTimeMillis)) {
    const reason = { _tag: "credentials-revoked", principal: principalText(user.principal) } satisfies AdminReason
    const message = `${reason.principal} was removed, has a new password, or has an expired token.`
    return yield* new Unauthorized({ message, reason })
  }
  const { authorizer, audit } = yield* AccessControl
  const allows = allowsOf(authorizer, user)
  const lacked = needs.filter((need) => !allows(need))
  const [missing] = lacked
  if (missing === undefined) return
  audit?.logDenial(user, `admin.${tag}`, missing)
  return yield* new Forbidden({
    message: denialMessage(user, lacked, authorizer !== undefined),
    reason: denialReason(user, missing)
  })
})

/** Repeats a check after each change of the metadata, and when the user's token expires. */
export const watch = Effect.fnUntraced(function* (
  { expiresMs = Number.POSITIVE_INFINITY }: AdminUser,
  check: Effect.Effect<void, Denied>
) {
  const { subscribe } = yield* MetadataStore
  const changes = yield* Queue.sliding<void>(1)
  yield* Effect.acquireRelease(
    Effect.sync(() => subscribe(() => void Queue.offerUnsafe(changes, undefined))),
    (unsubscribe) => Effect.sync(unsubscribe)
  )
  while (true) {
    yield* check
    yield* Effect.timeoutOption(Queue.take(changes), expiresMs - (yield* Clock.currentTimeMillis))
  }
}, Effect.scoped)

/** An external registry sees only the node's credentials, so using them takes an explicit permission. */
const withNodeCredentials =
  (user: AdminUser, tag: string, transport: RegistryTransport, access: NodeAccess): RegistryTransport =>
  (request) =>
    Effect.matchEffect(
      demand(user, tag, [request.method === "GET" || tag === "CheckSchema" ? INSPECT : CONTROL]).pipe(
        Effect.provideService(AccessControl, access)
      ),
      {
        onSuccess: () => transport(request),
        onFailure: ({ message }) =>
          Effect.succeed({ status: 403, body: JSON.stringify({ error_code: 40301, message }) })
      }
    )

/** Checks a call. `result` is its Effect or Stream, and `explain` turns a denial by the broker into `Forbidden`. */
const prepare = Effect.fnUntraced(function* <Result>(tag: AdminRpc["_tag"], input: unknown, streams: OpenStreams) {
  const user = yield* CurrentUser
  const access = yield* AccessControl
  const check = Effect.provideService(
    demand(user, tag, needsOf(tag, input, principalText(user.principal))),
    AccessControl,
    access
  )
  yield* check
  const [known, builtIn] = [yield* nodeRegistry, (yield* RegistryPort)?.respond]
  const send = builtIn ?? (known && withNodeCredentials(user, tag, known.transport, access))
  let registryStatus = 0
  // Plans and listings do without the schemas that they may not read, so a denial counts only if it ends the call.
  let denial: Need | undefined
  const onDenial = (need: Need): void => {
    denial = need
  }
  const transport: RegistryTransport = (request) =>
    Effect.tap(send!(request, { ...user, onDenial }), ({ status }) => Effect.sync(() => (registryStatus = status)))
  // `Produce` needs the registry only for an optional check, which must cause no denial.
  const isOptional = tag === "Produce"
  const isSkipped = isOptional && builtIn === undefined && !allowsOf(access.authorizer, user)(INSPECT)
  const handlers = yield* handlersFor(user, isSkipped ? undefined : known && { ...known, transport }, streams)
  const explain = (error: AdminError): Effect.Effect<never, AdminError | Denied> => {
    const { _tag, code, message, reason } = error
    if (!isDenial(code)) {
      const isRegistryDenial = _tag === "InvalidInput" && registryStatus === 403 && !isOptional
      if (isRegistryDenial && denial) access.audit?.logDenial(user, `admin.${tag}`, denial)
      return Effect.fail(isRegistryDenial ? new Forbidden({ message }) : error)
    }
    const needs = furtherNeedsOf(tag, input)
    const further = needs ? ` The call needs ${needs}.` : ""
    const text = `${principalText(user.principal)} lacks a permission.${further} ${message}`
    return Effect.andThen(check, Effect.fail(new Forbidden({ message: text, code, ...(reason && { reason }) })))
  }
  return { result: (handlers[tag] as (input: unknown) => Result)(input), explain, revoked: watch(user, check) }
})

const handlerOf =
  ({ _tag, successSchema }: AdminRpc, streams: OpenStreams) =>
  (input: unknown) =>
    RpcSchema.isStreamSchema(successSchema)
      ? Stream.unwrap(
          Effect.map(
            prepare<Stream.Stream<unknown, AdminError>>(_tag, input, streams),
            ({ result, explain, revoked }) =>
              Stream.interruptWhen(
                Stream.catch(result, (error) => Stream.fromEffect(explain(error))),
                revoked
              )
          )
        )
      : Effect.flatMap(prepare<Effect.Effect<unknown, AdminError>>(_tag, input, streams), ({ result, explain }) =>
          Effect.catch(result, explain)
        )

export const makeUserCalls = (
  streams: OpenStreams
): Effect.Effect<(user: AdminUser) => AdminCalls, never, HandlerServices | Scope.Scope | RegistryPort> => {
  const rpcs = [...AdminRpcs.requests.values()]
  const group = RpcGroup.make(...rpcs.map(withDenials))
  // The handlers are derived from the group, so the signature of each call is of no use here.
  const handlers = Object.fromEntries(
    rpcs.map((rpc) => [rpc._tag, handlerOf(rpc, streams)])
  ) as unknown as Effect.Success<ReturnType<typeof handlersFor>>
  return Effect.map(serveCalls(group, group.toLayer(handlers)), ({ submit }) => (user) => ({
    submit: (caller, messages) => submit({ ...caller, context: Context.make(CurrentUser, user) }, messages)
  }))
}
