/** The encoder and decoder for one version of a message. */
import { AssertionError } from "../../base/Assert.ts"
import type { Partially } from "./Descriptor.ts"
import type { Reader } from "./Reader.ts"
import type { Writer } from "./Writer.ts"

export interface Codec<A> {
  /** Reads one message and leaves any trailing bytes to the caller. Throws only `ProtocolError`. */
  readonly decode: (reader: Reader) => A
  /**
   * Writes one message, using defaults for absent fields. A value that does not fit its type is a bug and fails an
   * assertion.
   */
  readonly encode: (writer: Writer, value: Partially<A>) => void
}

export const rejectAbsent = (path: string): never => {
  throw new AssertionError(`${path} has a value, but the version being encoded has no such field`)
}

export const rejectNull = (path: string): never => {
  throw new AssertionError(`${path} is null, but the version being encoded does not allow null`)
}

/** An error message may quote a name from the request, and would then exceed the limit of a string. */
export const isErrorMessage = (fieldName: string): boolean => /[eE]rrorMessage$/.test(fieldName)

/** A string has at most 32,767 bytes, and each UTF-16 code unit needs at most three. */
const MESSAGE_LENGTH_MAX = 10_900

/** Cuts the middle out of a long message, because the reason may come before or after the quoted name. */
export const fitMessage = (text: string): string =>
  text.length <= MESSAGE_LENGTH_MAX
    ? text
    : `${text.slice(0, MESSAGE_LENGTH_MAX / 2)}…${text.slice(-MESSAGE_LENGTH_MAX / 2)}`.toWellFormed()
