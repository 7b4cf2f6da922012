/** The encoder and decoder for one version of a message. */
import { AssertionError } from "../base/Assert.ts"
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
