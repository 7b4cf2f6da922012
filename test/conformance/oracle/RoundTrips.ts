/**
 * Decodes and re-encodes Kafka's raw responses with our codec, and compares the bytes. It also tracks which (API,
 * version) pairs have been seen with content.
 */
import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import { includes } from "@chronik-effect/core/protocol/codec/Descriptor.ts"
import { encodeResponseFrame } from "@chronik-effect/core/protocol/Frame.ts"
import type { Value } from "./Compare.ts"

interface Seen {
  responses: number
  withContent: number
}

const holdsContent = (value: unknown): boolean => {
  if (Array.isArray(value)) return value.length > 0
  if (value === null || value === undefined) return false
  return typeof value === "object" ? Object.values(value).some(holdsContent) : true
}

/** Returns whether a response has a non-empty list or, if this version has no lists, no error. */
const hasContent = (api: Api, version: number, value: Value): boolean => {
  const lists = Object.entries(api.response.fields).filter(
    ([, field]) => field.type.kind === "array" && includes(field.versions, version) && !includes(field.tagged, version)
  )
  if (lists.length > 0) return lists.some(([name]) => holdsContent(value[name]))
  return value.errorCode === undefined || value.errorCode === 0
}

export class RoundTrips {
  readonly #seen = new Map<string, Seen>()
  identical = 0
  /** The responses that changed in the round trip. Each is a bug in our codec. */
  readonly broken: Array<string> = []

  check(api: Api, version: number, correlationId: number, raw: Uint8Array, value: Value): void {
    const again = Buffer.concat(encodeResponseFrame(api, version, correlationId, value)).subarray(4)
    if (Buffer.compare(again, raw) === 0) this.identical++
    else
      this.broken.push(
        `${api.name} ${version}: Kafka ${Buffer.from(raw).toString("hex")}, re-encoded ${again.toString("hex")}`
      )
    const key = `${api.key} ${version}`
    const seen = this.#seen.get(key) ?? { responses: 0, withContent: 0 }
    this.#seen.set(key, seen)
    seen.responses++
    if (hasContent(api, version, value)) seen.withContent++
  }

  /** Returns how many of the requested pairs were seen with content, and which were not. */
  coverage(asked: ReadonlyArray<{ readonly api: Api; readonly version: number }>): {
    readonly full: number
    readonly missing: ReadonlyArray<string>
  } {
    const missing = asked.filter(
      ({ api, version }) => (this.#seen.get(`${api.key} ${version}`)?.withContent ?? 0) === 0
    )
    return { full: asked.length - missing.length, missing: missing.map(({ api, version }) => `${api.name} ${version}`) }
  }
}
