/** The routes that find schemas by id or GUID, and list them. */
import { SCHEMA_TYPES } from "../model/SchemaFormat.ts"
import type { Call } from "./Call.ts"
import { formatted, subjectsWithPrefix, versionFields, versionsWith } from "./Queries.ts"
import { contentFields, type JsonObject, type Version } from "./Records.ts"
import { Code, fail } from "./RegistryError.ts"
import { bytesOf, type RegistryState } from "./RegistryState.ts"
import { type Plan, type Routes, read } from "./Route.ts"
import { contextOf, DEFAULT_CONTEXT, qualify } from "./Subject.ts"
import { outcome } from "./Task.ts"

const LISTED_DEFAULT = 1_000
export const LISTED_BYTES_MAX = 16 * 1024 * 1024

/** Returns the versions with the call's id or GUID, and one of them that the client may read. */
const found = (
  state: RegistryState,
  call: Call,
  by: "id" | "guid"
): { all: ReadonlyArray<Version>; first: Version } => {
  const text = call.segments[0]!
  const subject = qualify(call.text("subject") ?? "", call.context)
  const all = versionsWith(state, by === "id" && /^-?\d+$/.test(text) ? Number(text) : text, subject)
  if (all.length === 0) fail(Code.SCHEMA_NOT_FOUND, `Schema ${text} not found.`)
  const mayRead = (one: Version) => call.permissions.allows("read", one.subject)
  // Thousands of subjects can share a schema, so the named one is tried first.
  const first = all.find((one) => one.subject === subject && mayRead(one)) ?? all.find(mayRead)
  if (first !== undefined) return { all, first }
  // The error names a subject only if the client has named it, or may list it.
  const known = all.find((one) => one.subject === subject || call.permissions.allows("describe", one.subject))
  if (known !== undefined) call.permissions.demand("read", known.subject)
  return fail(Code.FORBIDDEN, `Reading schema ${text} requires the permission to read one of its subjects.`)
}

const readable = (state: RegistryState, call: Call, by: "id" | "guid"): ReadonlyArray<Version> =>
  found(state, call, by).all.filter((one) => call.permissions.allows("read", one.subject))

const schemaBy =
  (by: "id" | "guid", bodyOf: (version: Version, state: RegistryState) => string) =>
  (call: Call): Plan => ({
    kind: "immutable",
    *run(state) {
      return {
        body: bodyOf(yield* formatted(state, found(state, call, by).first, call.text("format")), state),
        records: []
      }
    }
  })

const schemaBody = (version: Version, state: RegistryState): string =>
  JSON.stringify({ guid: state.guidOf(version), ...contentFields(version) })

const usersOf = (state: RegistryState, call: Call): ReadonlyArray<Version> =>
  readable(state, call, "id").filter(({ deleted }) => !deleted || call.flag("deleted"))

/** Returns the subjects that match the call's `subjectPrefix`. */
export const listedSubjects = (state: RegistryState, call: Call): ReadonlyArray<string> => {
  const prefix = call.text("subjectPrefix")
  return subjectsWithPrefix(state, call.context === undefined ? (prefix ?? ":*:") : qualify(prefix ?? "", call.context))
}

const listSchemas = (call: Call): Plan => ({
  kind: "read",
  *run(state) {
    const [deleted, latestOnly] = [call.flag("deleted"), call.flag("latestOnly")]
    const subjects = listedSubjects(state, call).filter((subject) => call.permissions.allows("read", subject))
    const all = subjects.flatMap((subject) => state.versions(subject, deleted).slice(latestOnly ? -1 : 0))
    const page = call.page(all, LISTED_DEFAULT)
    if (page.reduce((sum, version) => sum + bytesOf(version), 0) > LISTED_BYTES_MAX) {
      fail(
        Code.BAD_REQUEST,
        `These schemas exceed ${LISTED_BYTES_MAX} bytes. Read them in pages, with offset and limit.`
      )
    }
    const listed: Array<JsonObject> = []
    for (const version of page) listed.push(versionFields(state, yield* formatted(state, version, call.text("format"))))
    return outcome(listed)
  }
})

export const SCHEMA_ROUTES: Routes = {
  "GET schemas": listSchemas,
  "GET schemas/types": () => read(() => SCHEMA_TYPES),
  "GET schemas/ids/*": schemaBy("id", schemaBody),
  "GET schemas/ids/*/schema": schemaBy("id", ({ schema }) => schema),
  "GET schemas/guids/*": schemaBy("guid", schemaBody),
  "GET schemas/guids/*/ids": (call) =>
    read((state) => {
      const ids = readable(state, call, "guid").map(({ subject, id }) => ({ context: contextOf(subject), id }))
      return [...new Map(ids.map((one) => [JSON.stringify(one), one])).values()]
    }),
  "GET schemas/ids/*/subjects": (call) =>
    read((state) => call.page([...new Set(usersOf(state, call).map(({ subject }) => subject))].sort())),
  "GET schemas/ids/*/versions": (call) =>
    read((state) => call.page(usersOf(state, call).map(({ subject, version }) => ({ subject, version })))),
  // A context exists only while it has subjects, so there is nothing to store.
  "DELETE contexts/*": (call) => {
    call.permissions.demand("alter-configs", null)
    const prefix = `:.${call.segments[0]!.replaceAll(":", "").replace(/^\./, "")}:`
    return read((state) =>
      subjectsWithPrefix(state, prefix).length === 0
        ? {}
        : fail(Code.CONTEXT_NOT_EMPTY, "The context still has subjects. Delete them permanently first.")
    )
  },
  "GET contexts": (call) =>
    read((state) => {
      const others = state.subjects.filter((one) => one.startsWith(":") && call.permissions.allows("describe", one))
      return call.page([...new Set([DEFAULT_CONTEXT, ...others.map(contextOf)])])
    })
}
