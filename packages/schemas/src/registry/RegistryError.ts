/**
 * The errors of the REST API. The HTTP status is the first three digits of the code. The common messages begin with
 * Confluent's words, because clients and their tests compare them.
 */
import { INVALID_SCHEMA_START } from "./ConfluentText.ts"

export const Code = {
  BAD_REQUEST: 400,
  UNAUTHORIZED: 401,
  NOT_FOUND: 404,
  METHOD_NOT_ALLOWED: 405,
  BODY_TOO_LARGE: 413,
  UNSUPPORTED_MEDIA_TYPE: 415,
  UNAVAILABLE: 503,
  FORBIDDEN: 40301,
  SUBJECT_NOT_FOUND: 40401,
  VERSION_NOT_FOUND: 40402,
  SCHEMA_NOT_FOUND: 40403,
  SUBJECT_SOFT_DELETED: 40404,
  SUBJECT_NOT_SOFT_DELETED: 40405,
  VERSION_SOFT_DELETED: 40406,
  VERSION_NOT_SOFT_DELETED: 40407,
  CONFIG_NOT_FOUND: 40408,
  MODE_NOT_FOUND: 40409,
  INCOMPATIBLE: 40901,
  INVALID_SCHEMA: 42201,
  INVALID_VERSION: 42202,
  INVALID_CONFIG: 42203,
  INVALID_MODE: 42204,
  NOT_PERMITTED: 42205,
  REFERENCED: 42206,
  ID_DIFFERS: 42207,
  INVALID_SUBJECT: 42208,
  SCHEMA_TOO_LARGE: 42209,
  INVALID_RULE_SET: 42210,
  CONTEXT_NOT_EMPTY: 42211,
  STORE_FAILED: 50001,
  TIMED_OUT: 50002,
  FORWARDING_FAILED: 50003,
  NO_LEADER: 50004
} as const

export class RegistryError extends Error {
  readonly _tag = "RegistryRejection"
  override readonly name = "RegistryError"
  readonly code: number

  constructor(code: number, message: string) {
    super(message)
    this.code = code
  }

  get response(): { readonly status: number; readonly body: string } {
    const status = Number(String(this.code).slice(0, 3))
    return { status, body: JSON.stringify({ error_code: this.code, message: this.message }) }
  }
}

/** The schema's text cannot be parsed. */
export class UnparsedSchema extends RegistryError {
  constructor(type: string, detail: string | undefined) {
    super(Code.INVALID_SCHEMA, `${INVALID_SCHEMA_START} of type ${type}, details: ${detail}`)
  }
}

export class MethodNotAllowed extends RegistryError {
  readonly #allow: string

  constructor(method: string, allowed: ReadonlyArray<string>) {
    super(Code.METHOD_NOT_ALLOWED, `This path accepts ${allowed.join(", ")}, but not ${method}.`)
    this.#allow = allowed.join(", ").replace("GET", "GET, HEAD")
  }

  override get response(): RegistryError["response"] & { readonly allow: string } {
    return { ...super.response, allow: this.#allow }
  }
}

export function fail(code: number, message: string): never {
  throw new RegistryError(code, message)
}
