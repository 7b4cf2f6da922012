/** Kafka's names for APIs and errors, as schemas. */
import { ErrorCode } from "../model/ErrorCode.ts"
import { API_NAMES, type ApiName as KnownApiName } from "../protocol/ApiNames.ts"
import { keysOf, lenientLiterals, openLiterals } from "./Literals.ts"

/** Kafka's name for an API, in a result. */
export const ApiName = openLiterals(API_NAMES)
export type ApiName = typeof ApiName.Type

/** Kafka's name for an API, in a request. The node ignores case. */
export const ApiNameAsked = lenientLiterals<KnownApiName | Lowercase<KnownApiName>>(API_NAMES).annotate({
  ignoresCase: true
})
export type ApiNameAsked = typeof ApiNameAsked.Type

/** Kafka's name for an error code. */
export const ErrorName = openLiterals(keysOf(ErrorCode))
export type ErrorName = typeof ErrorName.Type
