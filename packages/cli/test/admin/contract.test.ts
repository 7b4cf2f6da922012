/** Checks that the published types match the admin port's contract, call by call. `tsc` does most of the work. */
import { AdminRpcs } from "@chronik-effect/core/admin/AdminRpcs.ts"
import type { Rpc, RpcGroup } from "effect/rpc"
import { RpcSchema } from "effect/rpc"
import type { Stream } from "effect/Stream"
import { expect, it } from "vitest"
import type { AdminApi } from "../../src/admin/AdminApi.ts"
import { CALLS } from "../../src/admin/promises.ts"

type Contract = RpcGroup.Rpcs<typeof AdminRpcs>
type CallOf<Name extends keyof AdminApi> = Extract<Contract, { readonly _tag: Capitalize<Name> }>

type Asked<Name extends keyof AdminApi> =
  Parameters<AdminApi[Name]> extends [] ? void : NonNullable<Parameters<AdminApi[Name]>[0]>
type Response<Name extends keyof AdminApi> =
  ReturnType<AdminApi[Name]> extends Promise<infer A>
    ? A
    : ReturnType<AdminApi[Name]> extends AsyncIterable<infer A>
      ? A
      : never
type Success<R> = R extends Rpc.Any ? (Rpc.Success<R> extends Stream<infer A, infer _E> ? A : Rpc.Success<R>) : never

type Same<A, B> = [A] extends [B] ? ([B] extends [A] ? true : false) : false

type Differs<Name extends keyof AdminApi> =
  Same<Response<Name>, Success<CallOf<Name>>> extends true
    ? Same<Asked<Name>, Rpc.Payload<CallOf<Name>>> extends true
      ? never
      : Name
    : Name
type Differing = { readonly [Name in keyof AdminApi]: Differs<Name> }[keyof AdminApi]

/** Fails to compile if a call differs, and names that call. */
const agree: [Differing] extends [never] ? true : Differing = true

it("has every call of the contract, and knows which are streams", () => {
  const calls = [...AdminRpcs.requests].map(([tag, rpc]) => [
    tag.charAt(0).toLowerCase() + tag.slice(1),
    RpcSchema.isStreamSchema(rpc.successSchema)
  ])
  expect(CALLS).toEqual(Object.fromEntries(calls))
  expect(agree).toBe(true)
})
