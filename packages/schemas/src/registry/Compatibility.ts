/** Checks a new schema against the versions of a subject, at the subject's compatibility level. */

import { INCOMPATIBILITIES_MAX } from "../model/Limits.ts"
import type { SchemaSource } from "../model/SchemaFormat.ts"
import { propertyOf } from "./Contracts.ts"
import { optionalChecks } from "./OptionalChecks.ts"
import type { Content, Version } from "./Records.ts"
import { Code, fail } from "./RegistryError.ts"
import type { RegistryState } from "./RegistryState.ts"
import { levelOf } from "./Settings.ts"
import { sourceOf } from "./Sources.ts"
import type { Task } from "./Task.ts"

/** Confluent's registry ends its reasons with these. It shows the old text, which a writer here may not be allowed to read. */
const detailsOf = ({ version, id }: Version, level: string): ReadonlyArray<string> => [
  `{oldSchemaVersion: ${version}}`,
  `{oldSchema: 'id ${id}'}`,
  `{compatibility: '${level}'}`
]

/** Returns one message per reason why `content` may not follow `earlier`, whose versions are in ascending order. */
export function* incompatibilities(
  state: RegistryState,
  subject: string,
  { content, source }: { readonly content: Content; readonly source: SchemaSource },
  earlier: ReadonlyArray<Version>
): Task<ReadonlyArray<string>> {
  const broken = yield* optionalChecks(state, subject, { content, source }, earlier.at(-1))
  if (broken.length > 0) return broken.slice(0, INCOMPATIBILITIES_MAX)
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
      return [
        `The new schema is ${type}, but ${name} is ${old.schemaType} (SCHEMA_TYPE_CHANGED).`,
        ...detailsOf(old, level)
      ]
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
      if (found === undefined) {
        const advice = "To skip the check, set the subject's compatibility level to NONE."
        fail(Code.INVALID_SCHEMA, `The schema cannot be compared with ${name}: ${invalid} ${advice}`)
      }
      messages.push(...found.map(({ path, rule, message }) => `${path} (${rule}): ${message} ${roles}`))
    }
    if (messages.length > 0) return [...messages.slice(0, INCOMPATIBILITIES_MAX), ...detailsOf(old, level)]
  }
  return []
}
