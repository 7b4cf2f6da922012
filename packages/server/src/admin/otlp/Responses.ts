/**
 * Decodes a collector's responses, which are the same for traces and metrics: the `partial_success` of an accepted
 * request, and the `google.rpc.Status` of a rejected one.
 */
import { BinaryReader, WireType } from "@bufbuild/protobuf/wire"
import { Option, Schema } from "effect"

export interface Rejection {
  readonly count: number
  readonly message: string
}

/** JSON may write an int64 as a string. */
const Count = Schema.optional(Schema.Union([Schema.Number, Schema.String]))
const decodeJson = Schema.decodeUnknownOption(
  Schema.fromJsonString(
    Schema.Struct({
      partialSuccess: Schema.Struct({
        rejectedSpans: Count,
        rejectedDataPoints: Count,
        errorMessage: Schema.optional(Schema.String)
      })
    })
  )
)

function parseJson(body: Uint8Array): Rejection {
  const partial = Option.getOrUndefined(decodeJson(new TextDecoder().decode(body)))?.partialSuccess
  return {
    count: Number(partial?.rejectedSpans ?? partial?.rejectedDataPoints) || 0,
    message: partial?.errorMessage ?? ""
  }
}

/** Returns a reader at the value of a protobuf field. Throws if the message is malformed. */
function seek(message: Uint8Array, field: number, type: WireType): BinaryReader | undefined {
  const reader = new BinaryReader(message)
  while (reader.pos < reader.len) {
    const [number, wireType] = reader.tag()
    if (number === field && wireType === type) return reader
    reader.skip(wireType, number)
  }
  return undefined
}

const countIn = Option.liftThrowable((message: Uint8Array) => Number(seek(message, 1, WireType.Varint)?.int64() ?? 0))

/** Returns the part of the field that is there, because a long response is truncated. */
const bytesIn = Option.liftThrowable((message: Uint8Array, field: number) => {
  const reader = seek(message, field, WireType.LengthDelimited)
  const length = reader?.uint32() ?? 0
  return message.subarray(reader?.pos).subarray(0, length)
})

const messageIn = (status: Uint8Array): string => new TextDecoder().decode(Option.getOrUndefined(bytesIn(status, 2)))

function parseProtobuf(body: Uint8Array): Rejection {
  const partial = Option.getOrElse(bytesIn(body, 1), () => new Uint8Array(0))
  return { count: Option.getOrElse(countIn(partial), () => 0), message: messageIn(partial) }
}

/** Returns undefined if the collector accepted everything without a message. */
export function rejectionOf(body: Uint8Array, contentType: string): Rejection | undefined {
  const { count, message } = contentType.includes("protobuf") ? parseProtobuf(body) : parseJson(body)
  return count > 0 || message !== "" ? { count, message } : undefined
}

const decodeStatus = Schema.decodeUnknownOption(Schema.fromJsonString(Schema.Struct({ message: Schema.String })))

/** Returns the reason in the body of an error. Prometheus and proxies send text instead of a status. */
export function errorMessageOf(body: Uint8Array, contentType: string): string {
  const text = (contentType.includes("protobuf") ? messageIn(body) : new TextDecoder().decode(body)).trim()
  return Option.getOrUndefined(decodeStatus(text))?.message ?? text
}

/** Returns whether the body is markup, such as a login page. No OTLP response is. */
export const isWebPage = (body: Uint8Array, contentType: string): boolean =>
  !contentType.includes("protobuf") && /^\s*</.test(new TextDecoder().decode(body))
