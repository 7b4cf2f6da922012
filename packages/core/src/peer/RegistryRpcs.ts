/**
 * The call by which a node passes a write to the schema registry's writer. It has a tunnel of its own, because a schema
 * can be large enough to delay Raft's messages. The calling node has authorized the request.
 */
import { Rpc } from "effect/rpc"
import * as Schema from "effect/Schema"

export const WriteSchemas = Rpc.make("WriteSchemas", {
  payload: { method: Schema.String, url: Schema.String, body: Schema.optional(Schema.String) },
  success: Schema.Struct({ status: Schema.Int, body: Schema.String }),
  /** No response is known. If `isUnchanged` is false, the write may still be committed. */
  error: Schema.TaggedStruct("WriteFailed", { isUnchanged: Schema.Boolean, reason: Schema.String })
})

export type WriteFailed = typeof WriteSchemas.errorSchema.Type
