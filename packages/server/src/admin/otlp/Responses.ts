/**
 * Decodes a collector's responses, which are the same for traces and metrics: the `partial_success` of an accepted
 * request, and the `google.rpc.Status` of a rejected one.
 */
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

/**
 * Returns the varint and length-delimited fields of a protobuf message, by field number. It stops at the first field of
 * another type.
 */
function fieldsOf(bytes: Uint8Array): ReadonlyMap<number, number | Uint8Array> {
  const fields = new Map<number, number | Uint8Array>()
  let at = 0
  const varint = (): number => {
    let value = 0
    for (let scale = 1; at < bytes.length && scale <= 2 ** 63; scale *= 128) {
      const byte = bytes[at++]!
      value += (byte & 0x7f) * scale
      if (byte < 0x80) break
    }
    return value
  }
  while (at < bytes.length) {
    const tag = varint()
    if (tag % 8 !== 0 && tag % 8 !== 2) break
    const value = varint()
    fields.set(Math.floor(tag / 8), tag % 8 === 0 ? value : bytes.subarray(at, at + value))
    if (tag % 8 === 2) at += value
  }
  return fields
}

function parseProtobuf(body: Uint8Array): Rejection {
  const partial = fieldsOf(body).get(1)
  const fields = fieldsOf(partial instanceof Uint8Array ? partial : new Uint8Array(0))
  const [count, message] = [fields.get(1), fields.get(2)]
  return {
    count: typeof count === "number" ? count : 0,
    message: message instanceof Uint8Array ? new TextDecoder().decode(message) : ""
  }
}

/** Returns undefined if the collector accepted everything without a message. */
export function rejectionOf(body: Uint8Array, contentType: string): Rejection | undefined {
  const { count, message } = contentType.includes("protobuf") ? parseProtobuf(body) : parseJson(body)
  return count > 0 || message !== "" ? { count, message } : undefined
}

const decodeStatus = Schema.decodeUnknownOption(Schema.fromJsonString(Schema.Struct({ message: Schema.String })))

/** Returns the reason in the body of an error. Prometheus and proxies send text instead of a status. */
export function errorMessageOf(body: Uint8Array, contentType: string): string {
  const field = contentType.includes("protobuf") ? fieldsOf(body).get(2) : body
  const text = field instanceof Uint8Array ? new TextDecoder().decode(field).trim() : ""
  return Option.getOrUndefined(decodeStatus(text))?.message ?? text
}

/** Returns whether the body is markup, such as a login page. No OTLP response is. */
export const isWebPage = (body: Uint8Array, contentType: string): boolean =>
  !contentType.includes("protobuf") && /^\s*</.test(new TextDecoder().decode(body))
