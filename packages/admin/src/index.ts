/**
 * `chronik-effect/admin`: the admin API for programs that use Effect.
 *
 * ```ts
 * import { AdminClient } from "chronik-effect/admin"
 * const program = Effect.gen(function* () {
 *   const admin = yield* AdminClient
 *   yield* Effect.log(yield* admin.traces())
 * })
 * program.pipe(Effect.provide(AdminClient.layer()), Effect.runPromise)
 * ```
 * `AdminClient` is an `RpcClient` over the group `AdminRpcs`. Both run on the caller's `effect`.
 */
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import type * as HttpClient from "effect/http/HttpClient"
import * as Layer from "effect/Layer"
import type { AdminApi, AdminOptions } from "./api/AdminApi.ts"
import { type AdminEffects, makeClient } from "./client/Client.ts"
import { linkOf, withLink } from "./transport/BrokerClient.ts"
import { viaContext } from "./transport/ContextBroker.ts"
import { overHttp } from "./transport/Http.ts"
import { inProcess } from "./transport/InProcess.ts"

export { Defect, InvalidInput, NotFound, Unavailable } from "@chronik-effect/core/admin/AdminErrors.ts"
export { AdminRpcs, AdminViews } from "@chronik-effect/core/admin/AdminRpcs.ts"
export type * from "./api/AdminApi.ts"
export { type ErrorOf, Forbidden, Unauthorized, Unreachable, Unsupported } from "./api/Errors.ts"
export { AdminError, isAdminError } from "./api/Guards.ts"
export { AdminSchemas } from "./api/Schemas.ts"
export type { AdminEffects } from "./client/Client.ts"

export interface AdminClientOptions extends AdminOptions {
  /** The client that sends the requests, for example a `NodeHttpClient` with its own CAs. Default: `FetchHttpClient`. */
  readonly httpClient?: HttpClient.HttpClient | undefined
}

export interface AdminClient extends AdminEffects {}

const make = (options: AdminClientOptions = {}): AdminClient =>
  makeClient(overHttp(options, options.httpClient), options.timeoutMs)

const makeInContext = (options: AdminClientOptions): Effect.Effect<AdminClient> =>
  Effect.map(Effect.context<never>(), (context) =>
    makeClient(
      viaContext(options, context, (located) => overHttp(located, options.httpClient)),
      options.timeoutMs
    )
  )

export const AdminClient: Context.Service<AdminClient, AdminClient> & {
  /**
   * Provides the client. It connects on the first call and holds no resources that need closing. Without `address`, it
   * uses the `Broker`, `TestBroker` or `TestCluster` in its context, if there is one.
   */
  readonly layer: (options?: AdminClientOptions) => Layer.Layer<AdminClient>
  /** Creates a client without a layer, for programs that connect to several nodes. */
  readonly make: (options?: AdminClientOptions) => AdminClient
  /** Creates a client that can reach only the given broker from `startBroker`. It needs no admin port. */
  readonly forBroker: (broker: { readonly adminClient: AdminApi }) => AdminClient
} = Object.assign(Context.Service<AdminClient>("chronik-effect/AdminClient"), {
  layer: (options: AdminClientOptions = {}) => Layer.effect(AdminClient, makeInContext(options)),
  make,
  forBroker: (broker: { readonly adminClient: AdminApi }) => {
    const link = linkOf(broker.adminClient)
    return withLink(makeClient(inProcess(link)), link)
  }
})
