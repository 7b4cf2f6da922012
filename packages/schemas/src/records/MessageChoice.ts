/**
 * Chooses the Protobuf message for the copy of a record.
 *
 * **Invariant** `overridden` needs a warning, and `missing` and `unknown` are errors.
 */
import type { MessageName } from "../model/SchemaFormat.ts"

export interface MessageChoice {
  /**
   * - `same`: the message has the original's name, or it is the only one and nothing speaks against it.
   * - `overridden`: the user has named another message.
   * - `missing`: the schema lacks the original's message.
   * - `unknown`: the original's message is not known, and the schema has several.
   */
  readonly _tag: "same" | "overridden" | "missing" | "unknown"
  /** The name to encode with. Undefined stands for the first message. */
  readonly message: string | undefined
}

const endsWith = (fullName: string, name: string): boolean => `.${fullName}`.endsWith(`.${name.replace(/^\./, "")}`)

/** `original` is a full name, and `named` is the user's choice. A message may have moved to another package. */
export function chooseMessage(
  messages: ReadonlyArray<MessageName>,
  original: string | null,
  named: string | undefined
): MessageChoice {
  if (original === null)
    return { _tag: named === undefined && messages.length > 1 ? "unknown" : "same", message: named }
  const matches = messages.filter(({ localName }) => endsWith(original, localName))
  const [closest] = matches.toSorted((a, b) => b.localName.length - a.localName.length)
  const found = matches.find(({ fullName }) => fullName === original) ?? closest
  if (named !== undefined)
    return { _tag: found && endsWith(found.fullName, named) ? "same" : "overridden", message: named }
  return found === undefined ? { _tag: "missing", message: undefined } : { _tag: "same", message: found.fullName }
}
