/**
 * `chronik-effect/admin`: the admin API as a service, for programs that use Effect.
 *
 * ```ts
 * import { AdminClient } from "chronik-effect/admin"
 * const program = Effect.gen(function* () {
 *   const admin = yield* AdminClient
 *   yield* Effect.log(yield* admin.traces())
 * })
 * program.pipe(Effect.provide(AdminClient.layer()), Effect.runPromise)
 * ```
 * It has the same calls as `chronik-effect/admin/promises`, with Effects instead of promises and Streams instead of
 * async iterables.
 */
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Layer from "effect/Layer"
import * as Stream from "effect/Stream"
import type { AdminApi, AdminError } from "./AdminApi.ts"
import { type AdminOptions, CALLS, connectAdmin } from "./promises.ts"

export type * from "./AdminApi.ts"
export type { AdminOptions } from "./promises.ts"

/** `AdminApi` with Effects and Streams. */
export type AdminEffects = {
  readonly [Name in keyof AdminApi]: AdminApi[Name] extends (...args: infer Args) => Promise<infer Result>
    ? (...args: Args) => Effect.Effect<Result, AdminError>
    : AdminApi[Name] extends (...args: infer Args) => AsyncIterable<infer Value>
      ? (...args: Args) => Stream.Stream<Value, AdminError>
      : never
}

const make = (options: AdminOptions): AdminEffects => {
  // The calls are wrapped by name, so their individual types are erased here. `AdminEffects` declares them again.
  const api = connectAdmin(options) as unknown as Readonly<Record<string, (payload?: object) => never>>
  // `promises.ts` throws only `AdminError`.
  const failed = (error: unknown) => error as AdminError
  const calls = Object.entries(CALLS).map(([name, isStream]) => [
    name,
    (payload?: object) =>
      isStream
        ? Stream.suspend(() => Stream.fromAsyncIterable(api[name]!(payload), failed))
        : Effect.tryPromise({ try: () => api[name]!(payload) as Promise<unknown>, catch: failed })
  ])
  return Object.fromEntries(calls) as AdminEffects
}

export interface AdminClient extends AdminEffects {}

export const AdminClient: Context.Service<AdminClient, AdminClient> & {
  /** Provides the client. It connects on the first call and holds no resources that need closing. */
  readonly layer: (options?: AdminOptions) => Layer.Layer<AdminClient>
  /** Creates a client without a layer, for programs that connect to several nodes. */
  readonly make: (options?: AdminOptions) => AdminClient
} = Object.assign(Context.Service<AdminClient>("chronik-effect/AdminClient"), {
  layer: (options: AdminOptions = {}) => Layer.sync(AdminClient, () => make(options)),
  make: (options: AdminOptions = {}) => make(options)
})
