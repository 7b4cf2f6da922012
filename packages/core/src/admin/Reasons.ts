/** The form in which admin calls return reasons (`model/Reason`). A newer node may send tags that a client does not know. */
import * as Schema from "effect/Schema"
import { lenientLiterals } from "./Literals.ts"

/** Why something failed, is likely a mistake, or is not known. Its other fields depend on the tag. */
export const Reason = Schema.StructWithRest(Schema.Struct({ _tag: Schema.String }), [
  Schema.Record(Schema.String, Schema.Unknown)
])

/** Something that the caller should know, although the call did not fail. */
export const Finding = Schema.Struct({
  /**
   * A `warning` is a likely mistake or a problem. A `notice` is a fact that is also true of intended changes. An
   * `unknown` is a check that could not be made, or a part that is missing.
   */
  level: lenientLiterals(["warning", "notice", "unknown"]),
  reason: Reason,
  /** The reason in words, which may change between releases. */
  message: Schema.String
})
