/** A client for the built-in schema registry, or any other with Confluent's REST API. It caches nothing. */

import type { SchemaHandle } from "@chronik-effect/schemas/records/Framing.ts"
import * as Effect from "effect/Effect"
import * as Schema from "effect/Schema"
import { callsOver, ifMissing, RegistryError, rejected, segmentOf } from "./RegistryCalls.ts"
import { isDetail, isInvalidSchema } from "./RegistryTexts.ts"
import type { RegistryTransport } from "./RegistryTransport.ts"

export interface Reference {
  /** The name by which the schema refers to the other one: an Avro type, a Protobuf import or a `$ref`. */
  readonly name: string
  readonly subject: string
  readonly version: number
}

export interface SchemaBody {
  readonly type: string
  readonly schema: string
  readonly references: ReadonlyArray<Reference>
}

export interface SchemaVersion extends SchemaBody {
  readonly subject: string
  readonly version: number
  readonly id: number
  readonly guid?: string
}

/** Registries differ in whether they omit an absent field or set it to null. */
export const absent = <S extends Schema.Top>(schema: S) => Schema.optional(Schema.NullOr(schema))

export const Place = Schema.Struct({ subject: Schema.String, version: Schema.Int })
export const Body = Schema.Struct({
  schema: Schema.String,
  schemaType: absent(Schema.String),
  references: absent(Schema.Array(Schema.Struct({ name: Schema.String, ...Place.fields })))
})
const Version = Schema.Struct({ ...Body.fields, ...Place.fields, id: Schema.Int, guid: absent(Schema.String) })
const Registered = Schema.Struct({ id: Schema.Int, version: absent(Schema.Int) })
const Verdict = Schema.Struct({ is_compatible: Schema.Boolean, messages: absent(Schema.Array(Schema.String)) })
const Config = Schema.Struct({ compatibilityLevel: absent(Schema.String) })
const Mode = Schema.Struct({ mode: absent(Schema.String) })
const Numbers = Schema.Array(Schema.Int)

const SUBJECT_NOT_FOUND = 40401
const INVALID_SCHEMA = 42201

const bodyOf = ({ schema, schemaType, references }: typeof Body.Type): SchemaBody => ({
  type: schemaType ?? "AVRO",
  schema,
  references: references ?? []
})

/** Leaves out the defaults, because old registries reject these fields. */
const requestOf = ({ type, schema, references }: SchemaBody): object => ({
  schema,
  ...(type === "AVRO" ? {} : { schemaType: type }),
  ...(references.length === 0 ? {} : { references })
})

export class RegistryClient {
  readonly call: ReturnType<typeof callsOver>

  constructor(transport: RegistryTransport) {
    this.call = callsOver(transport)
  }

  subjects() {
    return this.call("GET", "/subjects", Schema.Array(Schema.String))
  }

  versions(subject: string) {
    return Effect.flatMap(segmentOf(subject), (name) => this.call("GET", `/subjects/${name}/versions`, Numbers))
  }

  /** Returns a version, by default the latest. `deleted` also finds one that is soft-deleted. */
  readonly version = Effect.fnUntraced(
    { self: this },
    function* (subject: string, version?: number, deleted = false): Effect.fn.Return<SchemaVersion, RegistryError> {
      const url = `/subjects/${yield* segmentOf(subject)}/versions/${version ?? "latest"}`
      const found = yield* this.call("GET", deleted ? `${url}?deleted=true` : url, Version)
      // A registry also searches other contexts, but there the id means another schema. This request does not search.
      if (found.subject.startsWith(":.") && found.subject !== subject && !deleted) yield* this.versions(subject)
      const guid = found.guid ? { guid: found.guid } : {}
      return { subject: found.subject, version: found.version, id: found.id, ...guid, ...bodyOf(found) }
    }
  )

  schema(handle: SchemaHandle): Effect.Effect<SchemaBody, RegistryError> {
    const url = typeof handle === "number" ? `ids/${handle}` : `guids/${encodeURIComponent(handle.toWellFormed())}`
    return Effect.map(this.call("GET", `/schemas/${url}`, Body), bodyOf)
  }

  /** Returns the subjects and versions that have this schema. */
  placesOf(id: number) {
    return this.call("GET", `/schemas/ids/${id}/versions`, Schema.Array(Place))
  }

  /** Returns the level that applies to a subject, or the global level. `inherited` means that the subject has none. */
  readonly compatibility = Effect.fnUntraced({ self: this }, function* (subject: string | undefined) {
    if (subject !== undefined) {
      const own = yield* this.call("GET", `/config/${yield* segmentOf(subject)}`, Config).pipe(
        ifMissing(() => Effect.succeed(undefined))
      )
      if (own?.compatibilityLevel) return { compatibility: own.compatibilityLevel, inherited: false }
    }
    const { compatibilityLevel } = yield* this.call("GET", "/config", Config)
    return { compatibility: compatibilityLevel ?? "BACKWARD", inherited: subject !== undefined }
  })

  readonly setCompatibility = Effect.fnUntraced(
    { self: this },
    function* (subject: string | undefined, compatibility: string) {
      const url = subject === undefined ? "/config" : `/config/${yield* segmentOf(subject)}`
      yield* this.call("PUT", url, Schema.Unknown, { compatibility })
    }
  )

  /** Checks a schema against one version, or else as a registration would. Every schema fits a new subject. */
  readonly check = Effect.fnUntraced({ self: this }, function* (subject: string, body: SchemaBody, version?: number) {
    const versions = `/compatibility/subjects/${yield* segmentOf(subject)}/versions`
    const against = (which: string) => this.call("POST", `${versions}${which}?verbose=true`, Verdict, requestOf(body))
    const verdict = yield* version !== undefined
      ? against(`/${version}`)
      : against("").pipe(
          // Some registries can check only against one version.
          ifMissing(() => against("/latest")),
          ifMissing((error) =>
            error.code === SUBJECT_NOT_FOUND
              ? Effect.succeed({ is_compatible: true, messages: [] })
              : Effect.fail(error)
          )
        )
    const messages = (verdict.messages ?? []).filter((message) => !isDetail(message))
    if (messages[0] !== undefined && isInvalidSchema(messages[0]))
      return yield* new RegistryError({ kind: "rejected", message: messages[0], code: INVALID_SCHEMA })
    return { compatible: verdict.is_compatible, messages }
  })

  /** Returns the mode that applies to the subject, or that of the registry. */
  readonly mode = Effect.fnUntraced({ self: this }, function* (subject: string | null) {
    const url = subject === null ? "/mode" : `/mode/${yield* segmentOf(subject)}?defaultToGlobal=true`
    const { mode } = yield* this.call("GET", url, Mode)
    return mode ?? "READWRITE"
  })

  /** Returns the subject's version that has this schema, or undefined. */
  readonly lookUp = Effect.fnUntraced({ self: this }, function* (subject: string, body: SchemaBody, normalize = false) {
    const url = `/subjects/${yield* segmentOf(subject)}${normalize ? "?normalize=true" : ""}`
    return yield* this.call("POST", url, Version, requestOf(body)).pipe(ifMissing(() => Effect.undefined))
  })

  /** Registers a schema. If the subject has it already, returns that version. */
  readonly register = Effect.fnUntraced(
    { self: this },
    function* (subject: string, body: SchemaBody, normalize = false) {
      const url = `/subjects/${yield* segmentOf(subject)}`
      const query = normalize ? "?normalize=true" : ""
      const { id, version } = yield* this.call("POST", `${url}/versions${query}`, Registered, requestOf(body))
      // Older registries return only the id.
      return { id, version: version ?? (yield* this.call("POST", url + query, Version, requestOf(body))).version }
    }
  )

  /** Deletes one version or all, and returns their numbers. */
  readonly delete = Effect.fnUntraced(
    { self: this },
    function* (subject: string, version: number | undefined, permanent: boolean) {
      // The API would take -1 as the latest version, which is a different one in each of the two requests.
      if (version !== undefined && version < 1) return yield* rejected(`Versions start at 1, so ${version} is invalid.`)
      const url = `/subjects/${yield* segmentOf(subject)}${version === undefined ? "" : `/versions/${version}`}`
      const remove = (query: string) => this.call("DELETE", url + query, Schema.Union([Numbers, Schema.Int]))
      // A permanent deletion requires a soft one first, which may have happened earlier.
      if (permanent) yield* remove("").pipe(ifMissing(() => Effect.void))
      return [yield* remove(permanent ? "?permanent=true" : "")].flat()
    }
  )
}
