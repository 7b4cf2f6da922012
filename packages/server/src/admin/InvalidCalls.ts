/**
 * Rejects a call with invalid input as a typed `InvalidInput`, before the RPC server sees it. The server would ignore an
 * unknown field, and report a value of the wrong type as a defect.
 */
import { AdminRpcs } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { unknownFieldProblem } from "@chronik-effect/core/admin/Inputs.ts"
import { Result, Schema } from "effect"
import type { RpcMessage } from "effect/rpc"

const problemOf = ({ tag, payload }: RpcMessage.RequestEncoded): string | undefined => {
  const rpc = AdminRpcs.requests.get(tag)
  if (rpc === undefined) return undefined
  const unknownField = unknownFieldProblem(rpc, payload)
  if (unknownField !== undefined) return unknownField
  const decoded = Schema.decodeUnknownResult(Schema.toCodecJson(rpc.payloadSchema))(payload)
  return Result.isFailure(decoded) ? decoded.failure.message : undefined
}

/** Returns the response to a request with invalid input, or undefined if the RPC server may handle the message. */
export const rejectionOf = (message: RpcMessage.FromClientEncoded): RpcMessage.FromServerEncoded | undefined => {
  if (message._tag !== "Request") return undefined
  const problem = problemOf(message)
  if (problem === undefined) return undefined
  const error = { _tag: "InvalidInput", message: problem }
  return { _tag: "Exit", requestId: message.id, exit: { _tag: "Failure", cause: [{ _tag: "Fail", error }] } }
}
