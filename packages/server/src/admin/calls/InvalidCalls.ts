/**
 * Rejects a call with invalid input as a typed `InvalidInput`, before the RPC server sees it. The server would ignore an
 * unknown field, and report a value of the wrong type as a defect.
 */

import { inputProblem } from "@chronik-effect/core/admin/Inputs.ts"
import { Result, Schema, SchemaAST } from "effect"
import type { Rpc, RpcMessage } from "effect/rpc"

type Rpcs = ReadonlyMap<string, Rpc.AnyWithProps>

/** Returns the schema of a call's input. `AnyWithProps` does not know that no admin schema needs a service. */
const payloadCodecOf = (rpc: Rpc.AnyWithProps) => rpc.payloadSchema as Schema.Codec<unknown, unknown>

const problemOf = (rpcs: Rpcs, { tag, payload }: RpcMessage.RequestEncoded): string | undefined => {
  const rpc = rpcs.get(tag)
  if (rpc === undefined) return undefined
  const problem = inputProblem(rpc, payload)
  if (problem !== undefined || SchemaAST.isVoid(rpc.payloadSchema.ast)) return problem
  const decoded = Schema.decodeUnknownResult(Schema.toCodecJson(payloadCodecOf(rpc)))(payload)
  return Result.isFailure(decoded) ? decoded.failure.message : undefined
}

/** Returns the response to a request with invalid input, or undefined if the RPC server may handle the message. */
export const rejectionOf = (
  rpcs: Rpcs,
  message: RpcMessage.FromClientEncoded
): RpcMessage.FromServerEncoded | undefined => {
  if (message._tag !== "Request") return undefined
  const problem = problemOf(rpcs, message)
  if (problem === undefined) return undefined
  const error = { _tag: "InvalidInput", message: problem }
  return { _tag: "Exit", requestId: message.id, exit: { _tag: "Failure", cause: [{ _tag: "Fail", error }] } }
}

/** A call without input may arrive with `{}`, but the RPC server accepts only null. */
export const withNullInput = (rpcs: Rpcs, message: RpcMessage.FromClientEncoded): RpcMessage.FromClientEncoded =>
  message._tag === "Request" && rpcs.get(message.tag)?.payloadSchema.ast._tag === "Void"
    ? { ...message, payload: null }
    : message
