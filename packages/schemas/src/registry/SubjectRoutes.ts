/** The routes of subjects and their versions. */

import type { Action, Call } from "./Call.ts"
import { propertyOf } from "./Compatibility.ts"
import { deleteSubject, deleteVersion } from "./Deletion.ts"
import { findVersion, formatted, versionFields, versionsOf } from "./Queries.ts"
import type { Version } from "./Records.ts"
import { check, lookUp, type Proposal, register, repeatedRegistration } from "./Registration.ts"
import { Code, fail } from "./RegistryError.ts"
import type { RegistryState } from "./RegistryState.ts"
import { type Plan, type Routes, read, write } from "./Route.ts"
import { readSchemaRequest } from "./SchemaRequest.ts"
import { listedSubjects } from "./SchemaRoutes.ts"
import { contextOf, qualify } from "./Subject.ts"
import { outcome } from "./Task.ts"

const proposalOf = (call: Call, action: Action): Proposal => {
  const subject = call.subject(action)
  const request = readSchemaRequest(call.body())
  // The response would reveal the schema that the request inherits.
  if (request.schema === undefined) call.permissions.demand("read", subject)
  for (const reference of request.references)
    call.permissions.demand("read", qualify(reference.subject, contextOf(subject)))
  return { subject, request, normalize: call.flag("normalize") }
}

const versionBody = (version: Version, state: RegistryState): string => JSON.stringify(versionFields(state, version))

type Find = (state: RegistryState, subject: string, call: Call) => Version

const inPath: Find = (state, subject, call) => findVersion(state, subject, call.segments[1]!, call.flag("deleted"))

const withMetadata: Find = (state, subject, call) => {
  const values = call.texts("value")
  if (values.length !== call.texts("key").length) fail(Code.BAD_REQUEST, 'Give one parameter "value" for each "key".')
  const matches = (version: Version) => call.texts("key").every((key, i) => propertyOf(version, key) === values[i])
  return (
    versionsOf(state, subject, call.flag("deleted")).findLast(matches) ??
    fail(Code.SCHEMA_NOT_FOUND, `No version of "${subject}" has these metadata properties.`)
  )
}

const getVersion =
  (find: Find, bodyOf: (version: Version, state: RegistryState) => string) =>
  (call: Call): Plan => {
    const subject = call.subject("read")
    return {
      kind: "read",
      *run(state) {
        return {
          body: bodyOf(yield* formatted(state, find(state, subject, call), call.text("format")), state),
          records: []
        }
      }
    }
  }

const checkCompatibility = (call: Call): Plan => {
  const proposal = proposalOf(call, "read")
  return {
    kind: "read",
    *run(state) {
      const messages = yield* check(state, proposal, call.segments[1])
      return outcome({ is_compatible: messages.length === 0, ...(call.flag("verbose") && { messages }) })
    }
  }
}

/** Returns the filter for the parameters `deleted` and `deletedOnly`. */
const shownBy = (call: Call): ((isDeleted: boolean) => boolean) => {
  const [deleted, deletedOnly] = [call.flag("deleted"), call.flag("deletedOnly")]
  return (isDeleted) => (isDeleted ? deleted || deletedOnly : !deletedOnly)
}

export const SUBJECT_ROUTES: Routes = {
  "GET subjects": (call) =>
    read((state) => {
      const isShown = shownBy(call)
      const isDeleted = (subject: string) => state.versions(subject, true).every(({ deleted }) => deleted)
      return call.page(
        listedSubjects(state, call).filter((one) => isShown(isDeleted(one)) && call.permissions.allows("describe", one))
      )
    }),
  "GET subjects/*/versions": (call) => {
    const [subject, isShown] = [call.subject("describe"), shownBy(call)]
    return read((state) =>
      call.page(
        versionsOf(state, subject, isShown(true)).flatMap(({ version, deleted }) => (isShown(deleted) ? [version] : []))
      )
    )
  },
  "GET subjects/*/versions/*": getVersion(inPath, versionBody),
  "GET subjects/*/versions/*/schema": getVersion(inPath, ({ schema }) => schema),
  "GET subjects/*/metadata": getVersion(withMetadata, versionBody),
  "GET subjects/*/versions/*/referencedby": (call) => {
    const subject = call.subject("read")
    return read((state) => {
      const referrers = state.referrersOf(findVersion(state, subject, call.segments[1]!, true))
      return call.page(
        [...new Set(referrers.flatMap(({ id, deleted }) => (deleted ? [] : [id])))].sort((a, b) => a - b)
      )
    })
  },
  "POST subjects/*": (call) => {
    const proposal = proposalOf(call, "read")
    return {
      kind: "read",
      *run(state) {
        const found = yield* lookUp(state, proposal, call.flag("deleted"))
        return outcome(versionFields(state, yield* formatted(state, found, call.text("format"))))
      }
    }
  },
  "POST subjects/*/versions": (call) => {
    const proposal = proposalOf(call, "write")
    return {
      kind: "write",
      run: (state) => register(state, proposal),
      repeated: (state) => repeatedRegistration(state, proposal)
    }
  },
  "POST compatibility/subjects/*/versions": checkCompatibility,
  "POST compatibility/subjects/*/versions/*": checkCompatibility,
  "DELETE subjects/*": (call) => {
    const [subject, permanent] = [call.subject("delete"), call.flag("permanent")]
    return write((state) => deleteSubject(state, subject, permanent))
  },
  "DELETE subjects/*/versions/*": (call) => {
    const [subject, permanent] = [call.subject("delete"), call.flag("permanent")]
    return write((state) => deleteVersion(state, subject, call.segments[1]!, permanent))
  }
}
