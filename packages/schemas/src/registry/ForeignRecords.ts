/** Finds what an operator should know about a record that was mirrored or imported from another registry. */

import type { RegistryRecord } from "./Records.ts"
import type { RegistryState } from "./RegistryState.ts"
import { CONFIG_FIELDS } from "./Settings.ts"
import { contextOf } from "./Subject.ts"

/** Returns the end of a sentence about the record, if replaying it will not have the effect that its writer meant. */
export const recordProblem = (state: RegistryState, record: RegistryRecord): string | undefined => {
  if (state.races.hasLost(record)) return "lost a race between two Redpanda nodes, and is skipped as it was there"
  if (record.type === "CONFIG") {
    const ignored = Object.entries(record.value ?? {}).flatMap(([name, value]) =>
      value === false || name === "compatibilityLevel" || CONFIG_FIELDS.has(name) ? [] : [name]
    )
    return ignored.length === 0 ? undefined : `sets ${ignored.join(", ")}, which this registry does not support`
  }
  if (record.type !== "SCHEMA" || record.value === undefined) return undefined
  const { subject, id } = record.value
  const replaced = state.version(subject, record.version)?.id ?? id
  if (replaced !== id) {
    return `changes the id of version ${record.version} of "${subject}" from ${replaced} to ${id}. Records with the old id are unreadable, unless another version has it`
  }
  const first = state.withId(id).find((one) => contextOf(one.subject) === contextOf(subject))
  if (first === undefined || first.schema === record.value.schema) return undefined
  return `gives the id ${id} of "${first.subject}" to a different schema of "${subject}". Mirror only into an empty registry`
}
