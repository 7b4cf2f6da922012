/** One request to the REST API: its parameters, and the permissions of its client. */

import { repeatedKeyProblem } from "@chronik-effect/core/base/JsonKeys.ts"
import { jsonShapeProblem } from "@chronik-effect/core/base/JsonShape.ts"
import { isObject, type JsonObject } from "./Records.ts"
import { Code, fail } from "./RegistryError.ts"
import type { RegistryState } from "./RegistryState.ts"
import { aliasOf } from "./Settings.ts"
import { qualify } from "./Subject.ts"

export type Action = "describe" | "read" | "write" | "delete" | "alter-configs"

export interface Permissions {
  /** Returns whether the client may perform the action on a subject. */
  readonly allows: (action: Action, subject: string) => boolean
  /** Throws `RegistryError` unless the client may perform the action. A null subject is the whole registry. */
  readonly demand: (action: Action, subject: string | null, message?: string) => void
}

export const UNRESTRICTED: Permissions = { allows: () => true, demand: () => {} }

/** What a route needs to know about the node that serves it. */
export interface Serving {
  readonly clusterId: string
  /** Another node has already followed the subject's alias, and checked the client's permissions on the result. */
  readonly isForwarded?: boolean
}

export class Call {
  /** The values of the route's placeholders. */
  readonly segments: ReadonlyArray<string>
  /** The context that the URL's prefix `/contexts/NAME` selects. */
  readonly context: string | undefined
  readonly permissions: Permissions
  readonly serving: Serving
  readonly #query: URLSearchParams
  readonly #body: string | undefined
  #target: string | undefined

  constructor(
    { segments, context, query }: Pick<Call, "segments" | "context"> & { readonly query: string },
    body: string | undefined,
    permissions: Permissions,
    serving: Serving
  ) {
    this.serving = serving
    this.segments = segments
    this.context = context
    this.permissions = permissions
    this.#query = new URLSearchParams(query)
    this.#body = body
  }

  /**
   * Returns a function that finds the subject in the path, or its alias. The client must be allowed the action on both.
   * The function always returns its first result.
   */
  subject(action: Action): (state: RegistryState) => string {
    const named = qualify(this.segments[0] ?? "", this.context)
    this.permissions.demand(action, named)
    return (state) => {
      this.#target ??= (this.serving.isForwarded ? undefined : aliasOf(state, named)) ?? named
      if (this.#target !== named) this.permissions.demand(action, this.#target)
      return this.#target
    }
  }

  /** If `subject` has followed an alias, returns a URL for its target. `rest` is the path after the subject. */
  aliasedUrl(rest: string): string | undefined {
    if (this.#target === undefined || this.#target === qualify(this.segments[0]!, this.context)) return undefined
    return `/subjects/${encodeURIComponent(this.#target)}${rest}?${this.#query}`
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
    if (["false", "0", "no", "", "undefined", "null", "none"].includes(value)) return false
    return (
      ["true", "1", "yes"].includes(value) || fail(Code.BAD_REQUEST, `The parameter "${name}" must be true or false.`)
    )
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
    const excess = jsonShapeProblem(this.#body ?? "")
    if (excess !== undefined) fail(Code.BAD_REQUEST, `The request's body ${excess}`)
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
