/** Finds subjects, versions and schemas, and gives them the form that the REST API has. */

import type { SchemaHandle } from "../records/Framing.ts"
import { copyOf } from "./LazyVersion.ts"
import { contentFields, type JsonObject, type Version } from "./Records.ts"
import { Code, fail } from "./RegistryError.ts"
import type { RegistryState } from "./RegistryState.ts"
import { sourceOf, textOf } from "./Sources.ts"
import { contextOf, DEFAULT_CONTEXT, localName, qualify } from "./Subject.ts"
import type { Task } from "./Task.ts"

export const versionFields = (state: RegistryState, stored: Version): JsonObject => {
  const { subject, version, id, schemaType, timestamp: ts, deleted } = stored
  return { subject, version, id, guid: state.guidOf(stored), ...contentFields(stored), schemaType, ts, deleted }
}

/** Returns the versions of a subject that must exist. */
export const versionsOf = (state: RegistryState, subject: string, withDeleted: boolean): ReadonlyArray<Version> => {
  const versions = state.versions(subject, withDeleted)
  return versions.length > 0 ? versions : fail(Code.SUBJECT_NOT_FOUND, `Subject '${subject}' not found.`)
}

/** `which` is a number, or `latest` or -1. */
export const findVersion = (state: RegistryState, subject: string, which: string, withDeleted: boolean): Version => {
  const isLatest = which === "latest" || which === "-1"
  if (!isLatest && !(/^[1-9]\d{0,9}$/.test(which) && Number(which) < 2 ** 31)) {
    fail(
      Code.INVALID_VERSION,
      `The specified version '${which}' is not a valid version id. Allowed values are between [1, 2^31-1] and the string "latest"`
    )
  }
  const versions = versionsOf(state, subject, withDeleted)
  const found = isLatest ? versions.at(-1) : state.version(subject, Number(which))
  if (found !== undefined && (withDeleted || !found.deleted)) return found
  return fail(Code.VERSION_NOT_FOUND, `Version ${which} not found.`)
}

/**
 * Returns the versions that have a schema, including the soft-deleted ones. `subject` selects the context of an id. A
 * subject without a context that lacks the id also matches its namesake in another context.
 */
export const versionsWith = (state: RegistryState, schema: SchemaHandle, subject = ""): ReadonlyArray<Version> => {
  if (typeof schema === "string") return state.withGuid(schema.toLowerCase())
  const all = state.withId(schema)
  const context = contextOf(subject)
  if (state.highestIds.size === 1 && state.highestIds.has(context)) return all
  const isElsewhere = context === DEFAULT_CONTEXT && !all.some((one) => one.subject === subject)
  const namesakes = isElsewhere ? all.filter((one) => localName(one.subject) === subject) : []
  return namesakes.length > 0 ? namesakes : all.filter((version) => contextOf(version.subject) === context)
}

/** Returns the subjects that start with a prefix. The prefix `:*:` matches all contexts. */
export const withPrefix = (subjects: ReadonlyArray<string>, prefix: string): ReadonlyArray<string> => {
  if (prefix === ":*:") return subjects
  if (prefix.startsWith(":*:")) return subjects.filter((one) => localName(one).startsWith(prefix.slice(3)))
  const [context, start] = [contextOf(prefix), qualify(prefix)]
  return subjects.filter((one) => one.startsWith(start) && contextOf(one) === context)
}

/** Returns the version with its schema in the requested format. `serialized` is a base64 descriptor for Protobuf. */
export function* formatted(state: RegistryState, version: Version, format: string | undefined): Task<Version> {
  // Clients ask for a format before they know the schema's type, so a format of another type is no error.
  const { schemaType: type } = version
  if (type === "PROTOBUF" && format === "serialized") {
    const source = sourceOf(state, version.subject, version)
    return copyOf(version, {
      guid: state.guidOf(version),
      schema: yield* textOf({ kind: "serialize", type, source, fileName: "default" })
    })
  }
  if (type === "AVRO" && format === "resolved" && version.references.length > 0) {
    const source = sourceOf(state, version.subject, version)
    return copyOf(version, { guid: state.guidOf(version), schema: yield* textOf({ kind: "resolve", type, source }) })
  }
  if (type !== "PROTOBUF" || format !== "ignore_extensions") return version
  const source = sourceOf(state, version.subject, version)
  return copyOf(version, {
    guid: state.guidOf(version),
    schema: yield* textOf({ kind: "withoutExtensions", type, source })
  })
}
