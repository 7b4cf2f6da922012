/** Checks a new schema against the versions of a subject, at the subject's compatibility level. */
import { INCOMPATIBILITIES_MAX } from "../model/Limits.ts"
import type { SchemaSource } from "../model/SchemaFormat.ts"
import { type Content, isObject, type Version } from "./Records.ts"
import { Code, fail } from "./RegistryError.ts"
import type { RegistryState } from "./RegistryState.ts"
import { levelOf } from "./Settings.ts"
import { sourceOf } from "./Sources.ts"
import type { Task } from "./Task.ts"

export const propertyOf = ({ metadata }: Content, name: string): unknown =>
  isObject(metadata?.properties) && Object.hasOwn(metadata.properties, name) ? metadata.properties[name] : undefined

/** Returns one message per reason why `content` may not follow `earlier`, whose versions are in ascending order. */
export function* incompatibilities(
  state: RegistryState,
  subject: string,
  { content, source }: { readonly content: Content; readonly source: SchemaSource },
  earlier: ReadonlyArray<Version>
): Task<ReadonlyArray<string>> {
  const level = levelOf(state, subject)
  if (level === "NONE") return []
  const lenient = state.setting("configs", subject, "compatibilityPolicy") === "LENIENT"
  const group = state.setting("configs", subject, "compatibilityGroup")
  const inGroup = earlier.filter(
    (old) => typeof group !== "string" || propertyOf(old, group) === propertyOf(content, group)
  )
  const type = content.schemaType
  for (const old of level.endsWith("_TRANSITIVE") ? inGroup.toReversed() : inGroup.slice(-1)) {
    const name = `version ${old.version}`
    if (old.schemaType !== type)
      return [`The new schema is ${type}, but ${name} is ${old.schemaType} (SCHEMA_TYPE_CHANGED).`]
    const oldSource = sourceOf(state, subject, old)
    const directions = [
      { skip: "FORWARD", source, writer: oldSource, roles: `The reader is the new schema, and the writer is ${name}.` },
      {
        skip: "BACKWARD",
        source: oldSource,
        writer: source,
        roles: `The reader is ${name}, and the writer is the new schema.`
      }
    ]
    const messages: Array<string> = []
    for (const { skip, roles, ...pair } of directions) {
      if (level.startsWith(skip)) continue
      const { incompatibilities: found, invalid } = yield { kind: "compare", type, ...pair, lenient }
      if (found === undefined) fail(Code.INVALID_SCHEMA, `The schema cannot be compared with ${name}: ${invalid}`)
      messages.push(...found.map(({ path, rule, message }) => `${path} (${rule}): ${message} ${roles}`))
    }
    if (messages.length > 0) return messages.slice(0, INCOMPATIBILITIES_MAX)
  }
  return []
}
