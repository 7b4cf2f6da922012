/**
 * Decodes the keys and values of one stream of records. It never fails: a part that cannot be decoded gets a reason.
 *
 * Any binary data may start like a schema id, so the requests are rationed. A failed lookup is remembered for
 * `RETRY_MS`. In that time, keys and values each get `MISSES_MAX` failed lookups, and a registry that is down gets none.
 */

import type { DecodedView } from "@chronik-effect/core/admin/RecordRpcs.ts"
import { isSliceOver, nextSlice } from "@chronik-effect/platform/runtime/Slices.ts"
import { framedPart, type RecordBytes } from "@chronik-effect/schemas/records/FramedParts.ts"
import type { RecordPart, SchemaHandle } from "@chronik-effect/schemas/records/Framing.ts"
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import * as Result from "effect/Result"
import { RegistryError } from "./RegistryCalls.ts"
import type { RegistryClient } from "./RegistryClient.ts"
import { codecOf, type SchemaCodec, tryCodec } from "./SchemaCodec.ts"

export type Decoded = { readonly schema: SchemaHandle; readonly type?: string; readonly readable?: string } & (
  | { readonly json: string; readonly message?: string; readonly error?: undefined }
  | { readonly json?: undefined; readonly message?: undefined; readonly error: RegistryError }
)

/** A part is undefined if it names no schema. */
export type DecodedParts = { readonly [Part in RecordPart]?: Decoded | undefined }

/** Returns the plain data that the admin API and the test kit show. */
export const decodedViewOf = ({ schema, type, json, error }: Decoded): DecodedView => ({
  ...(typeof schema === "number" ? { schemaId: schema } : { schemaGuid: schema }),
  ...(type === undefined ? {} : { type }),
  ...(error === undefined ? { json } : { error: error.message })
})

type Known = SchemaCodec & { readonly type: string }

export const MISSES_MAX = 20
export const RETRY_MS = 30_000
const CODECS_MAX = 1_000
const SOURCE_BYTES_CACHED_MAX = 16 * 1024 * 1024
/** A few bytes can decode to megabytes, so `decodeSome` stops after this much text. */
const SLICE_CHARACTERS = 1024 * 1024

const missing = (message: string): RegistryError => new RegistryError({ kind: "missing", message })

const TOO_MANY_MISSES = missing("The schema was not looked up, because too many earlier records named unknown schemas.")

export class RecordDecoder {
  readonly #client: RegistryClient
  readonly #spellsTimes: boolean
  /** In the order of their last use. */
  readonly #codecs = new Map<SchemaHandle, Known>()
  #sourceBytes = 0
  readonly #misses = { key: new Map<SchemaHandle, RegistryError>(), value: new Map<SchemaHandle, RegistryError>() }
  #outage: RegistryError | undefined
  #retryAtMs = 0

  /** With `readable`, data with dates or times also gets the JSON in which they are text. */
  constructor(client: RegistryClient, { readable = false }: { readonly readable?: boolean | undefined } = {}) {
    this.#client = client
    this.#spellsTimes = readable
  }

  decode(record: RecordBytes): Effect.Effect<DecodedParts> {
    return Effect.zipWith(this.#part(record, "key"), this.#part(record, "value"), (key, value) => ({ key, value }))
  }

  /** Decodes at least one record from the index `from` on. It first lets other work run on the event loop. */
  readonly decodeSome = Effect.fnUntraced(
    { self: this },
    function* (records: ReadonlyArray<RecordBytes>, from: number) {
      yield* nextSlice
      const slice: Array<DecodedParts> = []
      let characters = 0
      for (let at = from; at < records.length && characters < SLICE_CHARACTERS; at++) {
        const parts = yield* this.decode(records[at]!)
        slice.push(parts)
        characters += (parts.key?.json?.length ?? 0) + (parts.value?.json?.length ?? 0)
        if (isSliceOver()) break
      }
      return slice
    }
  )

  #part(record: RecordBytes, part: RecordPart): Effect.Effect<Decoded | undefined> {
    const framed = framedPart(record, part)
    if (framed === undefined) return Effect.undefined
    const { schema, payload } = framed
    return Effect.match(this.#codec(schema, part), {
      onFailure: (error): Decoded => ({ schema, error }),
      onSuccess: ({ codec, type }) =>
        Result.match(
          tryCodec(
            `The ${part} does not match schema ${schema}`,
            () => codec.decodeMessage?.(payload) ?? { json: codec.decode(payload) }
          ),
          {
            onFailure: (error): Decoded => ({ schema, type, error }),
            onSuccess: (decoded) => ({ schema, type, ...decoded, ...this.#readable(codec, payload) })
          }
        )
    })
  }

  /** If the longer text exceeds the limit on decoded data, the data keeps only its numbers. */
  #readable({ decodeReadable }: Known["codec"], payload: Uint8Array): Pick<Decoded, "readable"> {
    if (!this.#spellsTimes || decodeReadable === undefined) return {}
    const result = tryCodec("The dates do not fit", () => decodeReadable(payload))
    return Result.isSuccess(result) ? { readable: result.success } : {}
  }

  #codec(schema: SchemaHandle, part: RecordPart): Effect.Effect<Known, RegistryError> {
    return Effect.suspend(() => {
      const known = this.#codecs.get(schema)
      if (known === undefined) return this.#lookUp(schema, part)
      this.#codecs.delete(schema)
      this.#codecs.set(schema, known)
      return Effect.succeed(known)
    })
  }

  readonly #lookUp = Effect.fnUntraced({ self: this }, function* (schema: SchemaHandle, part: RecordPart) {
    const misses = this.#misses[part]
    const nowMs = yield* Clock.currentTimeMillis
    if (nowMs >= this.#retryAtMs) {
      for (const one of Object.values(this.#misses)) one.clear()
      this.#outage = undefined
      this.#retryAtMs = nowMs + RETRY_MS
    }
    const earlier = misses.get(schema) ?? this.#outage ?? (misses.size >= MISSES_MAX ? TOO_MANY_MISSES : undefined)
    if (earlier !== undefined) return yield* earlier
    const known = yield* this.#client.schema(schema).pipe(
      Effect.mapError((error) => (error.kind === "missing" ? missing(`The registry has no schema ${schema}.`) : error)),
      Effect.flatMap((body) => Effect.map(codecOf(this.#client, body), (codec) => ({ ...codec, type: body.type }))),
      Effect.tapError((error) =>
        Effect.map(Clock.currentTimeMillis, (failedMs) => {
          if (error.kind === "missing" || error.kind === "rejected") return void misses.set(schema, error)
          this.#outage = error
          this.#retryAtMs = failedMs + RETRY_MS
        })
      )
    )
    this.#remember(schema, known)
    return known
  })

  #remember(schema: SchemaHandle, known: Known): void {
    this.#codecs.set(schema, known)
    this.#sourceBytes += known.sourceBytes
    for (const [oldest, { sourceBytes }] of this.#codecs) {
      if (this.#codecs.size <= CODECS_MAX && this.#sourceBytes <= SOURCE_BYTES_CACHED_MAX) return
      this.#codecs.delete(oldest)
      this.#sourceBytes -= sourceBytes
    }
  }
}
