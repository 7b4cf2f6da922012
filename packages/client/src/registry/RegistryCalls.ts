/** One call of Confluent's REST API: the request, the check of the response, and the errors. */
import * as Data from "effect/Data"
import * as Effect from "effect/Effect"
import * as Option from "effect/Option"
import * as Schema from "effect/Schema"
import type { RegistryTransport } from "./RegistryTransport.ts"

export type RegistryErrorKind =
  /** The subject, the version or the schema does not exist. */
  | "missing"
  /** The request, a schema or a record is invalid, or the caller lacks a permission. Retrying does not help. */
  | "rejected"
  /** The registry requires credentials, or does not accept the given ones. */
  | "login"
  /** The registry is unreachable, has failed, or is not a registry. */
  | "unavailable"

export class RegistryError extends Data.TaggedError("RegistryError")<{
  readonly kind: RegistryErrorKind
  readonly message: string
  /** The registry's `error_code`, such as 40401, or else the HTTP status. */
  readonly code?: number | undefined
}> {}

export const rejected = (message: string): RegistryError => new RegistryError({ kind: "rejected", message })

const MESSAGE_CHARACTERS_MAX = 20_000

const errorBodyOf = Schema.decodeUnknownOption(
  Schema.fromJsonString(Schema.Struct({ error_code: Schema.Int, message: Schema.String }))
)

const notARegistry = (what: string, code?: number): RegistryError =>
  new RegistryError({
    kind: "unavailable",
    code,
    message: `The schema registry returned ${what}. Check the registry's URL.`
  })

const errorOf = (status: number, body: string): RegistryError => {
  // The text of this response is left out, because a proxy may quote the credentials in it.
  if (status === 401) {
    return new RegistryError({ kind: "login", message: "The schema registry requires valid credentials." })
  }
  const error = Option.getOrUndefined(errorBodyOf(body))
  if (error === undefined && status !== 403) return notARegistry(`HTTP status ${status}`, status)
  const text = error?.message.slice(0, MESSAGE_CHARACTERS_MAX) ?? "The schema registry denied access."
  const isUnavailable = status >= 500 || status === 408 || status === 429
  return new RegistryError({
    kind: status === 404 ? "missing" : isUnavailable ? "unavailable" : "rejected",
    message: isUnavailable ? `The schema registry failed: ${text}` : text,
    code: error?.error_code
  })
}

export type Call = <A>(
  method: "GET" | "POST" | "PUT" | "DELETE",
  url: string,
  result: Schema.Codec<A, unknown>,
  body?: object
) => Effect.Effect<A, RegistryError>

export const callsOver =
  (transport: RegistryTransport): Call =>
  (method, url, result, body) =>
    Effect.suspend(() => transport({ method, url, body: body === undefined ? undefined : JSON.stringify(body) })).pipe(
      Effect.mapError(({ message }) => new RegistryError({ kind: "unavailable", message })),
      Effect.flatMap((response) =>
        response.status >= 300
          ? Effect.fail(errorOf(response.status, response.body))
          : Effect.mapError(Schema.decodeUnknownEffect(Schema.fromJsonString(result))(response.body), () =>
              notARegistry(`an unexpected response to ${method} ${url}`)
            )
      )
    )

/** Escapes a subject for a path. In the API, a path without the subject would mean all subjects. */
export const segmentOf = (subject: string): Effect.Effect<string, RegistryError> =>
  /^\.{0,2}$/.test(subject) || !subject.isWellFormed()
    ? Effect.fail(rejected(`${JSON.stringify(subject)} is not a valid subject name.`))
    : Effect.succeed(encodeURIComponent(subject))

/** Handles the errors that say that something does not exist. */
export const ifMissing =
  <B, E>(otherwise: (error: RegistryError) => Effect.Effect<B, E>) =>
  <A>(call: Effect.Effect<A, RegistryError>): Effect.Effect<A | B, RegistryError | E> =>
    Effect.catch(
      call,
      (error): Effect.Effect<B, RegistryError | E> => (error.kind === "missing" ? otherwise(error) : Effect.fail(error))
    )
