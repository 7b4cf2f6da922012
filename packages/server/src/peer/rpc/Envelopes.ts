/**
 * The messages of `effect/rpc` on a `requests` connection. A frame holds those of one event-loop tick.
 *
 * The library's own binary envelope is not used, because it works only between identical versions of Effect.
 */
import { Schema } from "effect"
import { SchemaBinary } from "effect/encoding"
import { Uint8Array as Bytes, Int, optionalKey, TaggedStruct } from "effect/Schema"
import { afterCallback } from "../../io/process/EventLoopTick.ts"

/** A frame is sent early once it has this many bytes of payloads. */
const BATCH_BYTES_MAX = 128 * 1024

const framesOf = <Message>(message: Schema.Codec<Message, unknown>) => {
  const codec = SchemaBinary.toCodec(Schema.Array(message))
  const encode = Schema.encodeUnknownSync(codec)
  return {
    /** Throws if the frame is invalid, which closes its connection. */
    decode: Schema.decodeUnknownSync(codec),
    sender: (write: (frame: Uint8Array) => void) => {
      const staged: Array<unknown> = []
      let bytes = 0
      const flush = (): void => {
        bytes = 0
        if (staged.length > 0) write(encode(staged.splice(0)))
      }
      return (next: { readonly _tag: string; readonly payload?: unknown; readonly exit?: unknown }): void => {
        if (staged.push(next) === 1) afterCallback(flush)
        const body = next.payload ?? next.exit
        if (body instanceof Uint8Array) bytes += body.length
        if (bytes >= BATCH_BYTES_MAX) flush()
      }
    }
  }
}

export const FromClient = framesOf(
  Schema.Union([
    TaggedStruct("Request", {
      id: Int,
      tag: Schema.String,
      payload: Bytes,
      traceId: optionalKey(Schema.String),
      spanId: optionalKey(Schema.String),
      sampled: optionalKey(Schema.Boolean)
    }),
    TaggedStruct("Interrupt", { requestId: Int }),
    TaggedStruct("Ping", {})
  ])
)

export const FromServer = framesOf(
  Schema.Union([
    TaggedStruct("Exit", { requestId: Int, exit: Bytes }),
    TaggedStruct("Defect", { defect: Bytes }),
    TaggedStruct("Pong", {})
  ])
)
