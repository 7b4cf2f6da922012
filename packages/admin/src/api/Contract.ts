/**
 * The calls of `AdminRpcs` as plain types. All other types of the clients are built from this one.
 *
 * The package publishes it fully expanded and with the calls' doc comments (`packages/cli/build/Types.ts`), so that the promise
 * client compiles without `effect`.
 */
import type { AdminRpc } from "@chronik-effect/core/admin/AdminRpcs.ts"
import type * as Rpc from "effect/rpc/Rpc"
import type * as Stream from "effect/Stream"
import type { CommonError } from "./Errors.ts"

type ItemOf<Success> = [Success] extends [Stream.Stream<infer Item, unknown, unknown>] ? Item : Success

/** Each call by the name of its method. */
export type Calls = {
  readonly [Call in AdminRpc as Uncapitalize<Call["_tag"]>]: {
    readonly request: Rpc.Payload<Call> extends object ? Rpc.Payload<Call> : Record<never, never>
    readonly result: ItemOf<Rpc.Success<Call>>
    readonly error: Rpc.ErrorExit<Call> | CommonError
    readonly isStream: [Rpc.Success<Call>] extends [Stream.Stream<unknown, unknown, unknown>] ? true : false
  }
}
