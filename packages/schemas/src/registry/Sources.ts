/** Collects a schema's references, and has the schema printed. */
import { REFERENCES_MAX, SOURCE_BYTES_MAX } from "../model/Limits.ts"
import type { SchemaSource } from "../model/SchemaFormat.ts"
import type { RuleJob } from "../rules/RuleJob.ts"
import type { Content, Reference, Version } from "./Records.ts"
import { Code, fail, UnparsedSchema } from "./RegistryError.ts"
import type { RegistryState } from "./RegistryState.ts"
import { contextOf, qualify } from "./Subject.ts"
import type { Task } from "./Task.ts"

/** Returns the text of a schema of `subject` with all its direct and indirect references. */
export const sourceOf = (state: RegistryState, subject: string, content: Content): SchemaSource => {
  const references: Array<SchemaSource["references"][number]> = []
  const chosen = new Map<string, Version>()
  const visited = new Set<string>()
  let size = content.schema.length
  const visit = (owner: string, own: ReadonlyArray<Reference>): void => {
    // If a name leads to several versions, the reference that is closest to the schema wins.
    for (const reference of own) {
      chosen.getOrInsertComputed(reference.name, () => referenced(state, owner, reference))
    }
    for (const { name } of own) {
      if (visited.has(name)) continue
      visited.add(name)
      const version = chosen.get(name)!
      size += version.schema.length
      if (chosen.size > REFERENCES_MAX || size > SOURCE_BYTES_MAX) fail(Code.SCHEMA_TOO_LARGE, TOO_LARGE)
      if (version.schemaType !== content.schemaType) {
        fail(
          Code.INVALID_SCHEMA,
          `The reference "${name}" is a ${version.schemaType} schema, not ${content.schemaType}.`
        )
      }
      visit(version.subject, version.references)
      references.push({ name, text: version.schema })
    }
  }
  visit(subject, content.references)
  return { text: content.schema, references }
}

const TOO_LARGE =
  `A schema may have at most ${REFERENCES_MAX} direct and indirect references, and ${SOURCE_BYTES_MAX} bytes ` +
  "together with them. Split the schema, or remove references that it does not use."

/** Returns the version that a reference of `owner` names. Version -1 is the latest. */
export const referenced = (state: RegistryState, owner: string, { name, subject, version }: Reference): Version => {
  const qualified = qualify(subject, contextOf(owner))
  return (
    (version === -1 ? state.versions(qualified).at(-1) : state.version(qualified, version)) ??
    fail(
      Code.INVALID_SCHEMA,
      `The reference "${name}" names version ${version} of the subject "${qualified}", which does not exist. ` +
        "Register that schema first."
    )
  )
}

/** Runs a job that prints a schema. */
export function* textOf(job: RuleJob): Task<string> {
  const { text, invalid } = yield job
  if (text === undefined) throw new UnparsedSchema(job.type, invalid)
  return text
}
