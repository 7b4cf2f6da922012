/** One request to the REST API: its parameters, and the permissions of its client. */
import { repeatedKeyProblem } from "@chronik-effect/core/base/JsonKeys.ts"
import { isObject, type JsonObject } from "./Records.ts"
import { Code, fail } from "./RegistryError.ts"
import { qualify } from "./Subject.ts"

export type Action = "describe" | "read" | "write" | "delete" | "alter-configs"

export interface Permissions {
  /** Returns whether the client may perform the action on a subject. */
  readonly allows: (action: Action, subject: string) => boolean
  /** Throws `RegistryError` unless the client may perform the action. A null subject is the whole registry. */
  readonly demand: (action: Action, subject: string | null) => void
}

export const UNRESTRICTED: Permissions = { allows: () => true, demand: () => {} }

export class Call {
  /** The values of the route's placeholders. */
  readonly segments: ReadonlyArray<string>
  /** The context that the URL's prefix `/contexts/NAME` selects. */
  readonly context: string | undefined
  readonly permissions: Permissions
  readonly #query: URLSearchParams
  readonly #body: string | undefined

  constructor(
    { segments, context, query }: Pick<Call, "segments" | "context"> & { readonly query: string },
    body: string | undefined,
    permissions: Permissions
  ) {
    this.segments = segments
    this.context = context
    this.permissions = permissions
    this.#query = new URLSearchParams(query)
    this.#body = body
  }

  /** Returns the subject in the path, after checking that the client may perform the action on it. */
  subject(action: Action): string {
    const subject = qualify(this.segments[0] ?? "", this.context)
    this.permissions.demand(action, subject)
    return subject
  }

  text(name: string): string | undefined {
    const [text, other] = new Set(this.texts(name))
    if (other === undefined) return text
    return fail(Code.BAD_REQUEST, `The parameter "${name}" is given more than once, with different values.`)
  }

  texts(name: string): ReadonlyArray<string> {
    return this.#query.getAll(name)
  }

  flag(name: string): boolean {
    const value = this.text(name)?.toLowerCase() ?? "false"
    // JavaScript and Python clients print a missing value into the URL.
    if (["false", "", "undefined", "null", "none"].includes(value)) return false
    return value === "true" || fail(Code.BAD_REQUEST, `The parameter "${name}" must be true or false.`)
  }

  /** Applies the parameters `offset` and `limit`. A negative limit means the default. */
  page<A>(all: ReadonlyArray<A>, defaultLimit = all.length): ReadonlyArray<A> {
    const [offset = 0, limit = -1] = ["offset", "limit"].map((name) => {
      const text = this.text(name)
      if (text === undefined || /^-?\d{1,10}$/.test(text)) return text === undefined ? undefined : Number(text)
      return fail(Code.BAD_REQUEST, `The parameter "${name}" must be an integer.`)
    })
    const start = Math.max(0, offset)
    return all.slice(start, start + (limit < 0 ? defaultLimit : limit))
  }

  body(): JsonObject {
    let value: unknown
    try {
      value = JSON.parse(this.#body ?? "")
    } catch (error) {
      fail(Code.BAD_REQUEST, `The request's body is not JSON: ${(error as Error).message}`)
    }
    const problem = repeatedKeyProblem(this.#body ?? "")
    if (problem !== undefined) fail(Code.BAD_REQUEST, problem)
    return isObject(value) ? value : fail(Code.BAD_REQUEST, "The request's body must be a JSON object.")
  }
}
