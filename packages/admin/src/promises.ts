/**
 * `chronik-effect/admin/promises`: the admin API for any program, with promises and async iterators.
 *
 * ```ts
 * import { connectAdmin } from "chronik-effect/admin/promises"
 * const admin = connectAdmin()
 * for (const trace of await admin.traces()) console.log(trace.durationMs, trace.cause)
 * ```
 * It runs the Effect client on a bundled copy of `effect`, so it has no dependencies. It needs no closing.
 */
import type { AdminApi, AdminOptions } from "./api/AdminApi.ts"
import { STREAMS } from "./client/Client.ts"
import { makePromised } from "./client/Promised.ts"
import { overHttp } from "./transport/Http.ts"

export type * from "./api/AdminApi.ts"
export { AdminError, isAdminError } from "./api/Guards.ts"

/** Creates an admin client. It connects on the first call. */
export const connectAdmin = (options: AdminOptions = {}): AdminApi => makePromised(overHttp(options), options.timeoutMs)

/** Every call, and whether it is a stream. */
export const CALLS = STREAMS as { readonly [Name in keyof AdminApi]: boolean }
