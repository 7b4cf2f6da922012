/**
 * Parses a request header in place.
 *
 * The wire format is apiKey i16, apiVersion i16, correlationId i32, and clientId as a nullable string with an i16
 * length (never compact). Known flexible versions add tagged fields, which are skipped. For an unknown key or version,
 * parsing stops after the client id and the handler decides what to do. For example, an ApiVersions request from a
 * newer client needs a response although its body cannot be parsed.
 */
import { readUnsignedVarint } from "@chronik-effect/core/base/Varint.ts"
import { apis } from "@chronik-effect/core/protocol/ApiKeys.ts"
import { SaslAuthenticateApi } from "@chronik-effect/core/protocol/messages/36_SaslAuthenticate.ts"
import { privateApis } from "@chronik-effect/core/protocol/private/PrivateApis.ts"

const KEYS = 128
const NEVER = 0x7fff
/** By API key: the first and last supported version, and the first version with tagged fields in its header. */
const firstVersion = new Int16Array(KEYS).fill(NEVER)
const lastVersion = new Int16Array(KEYS).fill(-1)
const flexibleFrom = new Int16Array(KEYS).fill(NEVER)
for (const [key, api] of apis) {
  for (let version = 0; version <= api.maxVersion; version++) {
    if (!api.serves(version)) continue
    firstVersion[key] = Math.min(firstVersion[key]!, version)
    lastVersion[key] = version
    if (api.requestHeaderVersion(version) === 2) flexibleFrom[key] = Math.min(flexibleFrom[key]!, version)
  }
}

/** All versions of the private calls are flexible. */
const hasTags = (key: number, version: number): boolean =>
  key < KEYS
    ? key >= 0 && version >= flexibleFrom[key]! && version >= firstVersion[key]! && version <= lastVersion[key]!
    : privateApis.get(key)?.serves(version) === true

/**
 * Parses the headers of one connection into its own fields. A client sends the same client id with every request, so
 * the previous string is reused if the bytes are equal.
 */
export class RequestHeader {
  apiKey = 0
  apiVersion = 0
  correlationId = 0
  clientId: string | null = null
  bodyStart = 0
  private clientIdBytes: Uint8Array = new Uint8Array(0)
  private clientIdText = ""

  /** Parses a header. Returns an error message, or undefined on success. */
  read(bytes: Uint8Array, start: number, end: number): string | undefined {
    if (end - start < 10) return `its ${end - start} bytes are too short for a request header`
    this.apiKey = int16(bytes, start)
    this.apiVersion = int16(bytes, start + 2)
    this.correlationId =
      (bytes[start + 4]! << 24) | (bytes[start + 5]! << 16) | (bytes[start + 6]! << 8) | bytes[start + 7]!
    const length = int16(bytes, start + 8)
    let pos = start + 10
    if (length < -1 || length > end - pos) return `its client id has an invalid length of ${length} bytes`
    if (length === -1) this.clientId = null
    else {
      this.readClientId(bytes, pos, length)
      pos += length
    }
    if (hasTags(this.apiKey, this.apiVersion)) {
      pos = afterTags(bytes, pos, end)
      if (pos < 0) return "its header's tag section is malformed"
    }
    this.bodyStart = pos
    return undefined
  }

  /** Sets the fields for a frame that is a raw SASL token. Such frames follow a v0 SaslHandshake and have no header. */
  bareToken(start: number): undefined {
    this.apiKey = SaslAuthenticateApi.key
    this.apiVersion = -1
    this.correlationId = 0
    this.clientId = null
    this.bodyStart = start
  }

  private readClientId(bytes: Uint8Array, pos: number, length: number): void {
    const known = this.clientIdBytes
    let same = known.length === length
    for (let i = 0; same && i < length; i++) same = known[i] === bytes[pos + i]
    if (!same) {
      this.clientIdBytes = bytes.slice(pos, pos + length)
      this.clientIdText = new TextDecoder().decode(this.clientIdBytes)
    }
    this.clientId = this.clientIdText
  }
}

function int16(bytes: Uint8Array, pos: number): number {
  return ((bytes[pos]! << 24) >> 16) | bytes[pos + 1]!
}

/** Returns the position after the tagged fields, or -1 if they do not end before `end`. */
function afterTags(bytes: Uint8Array, pos: number, end: number): number {
  // Fast path: clients send no tagged fields in the header.
  if (pos < end && bytes[pos] === 0) return pos + 1
  const cursor = { bytes, pos, end }
  const count = readUnsignedVarint(cursor)
  for (let i = 0; i < count; i++) {
    const tag = readUnsignedVarint(cursor)
    const size = readUnsignedVarint(cursor)
    if (Number.isNaN(tag) || !(size <= end - cursor.pos)) return -1
    cursor.pos += size
  }
  return Number.isNaN(count) ? -1 : cursor.pos
}
