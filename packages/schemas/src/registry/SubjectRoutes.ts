/** The routes of subjects and their versions. */

import type { Call } from "./Call.ts"
import { INVALID_SCHEMA_START } from "./ConfluentText.ts"
import { propertyOf } from "./Contracts.ts"
import { deleteSubject, deleteVersion } from "./Deletion.ts"
import { importVersion } from "./ImportMode.ts"
import { findVersion, versionFields, versionsOf } from "./Queries.ts"
import type { Version } from "./Records.ts"
import { check, lookUp, type Proposal, register, repeatedRegistration } from "./Registration.ts"
import { Code, fail, RegistryError, UnparsedSchema } from "./RegistryError.ts"
import type { RegistryState } from "./RegistryState.ts"
import { immediate, type Plan, type Routes, read } from "./Route.ts"
import { readSchemaRequest } from "./SchemaRequest.ts"
import { listedSubjects } from "./SchemaRoutes.ts"
import { isImporting } from "./Settings.ts"
import { contextOf, DEFAULT_CONTEXT, qualify } from "./Subject.ts"
import { type Outcome, outcome, type Task } from "./Task.ts"
import { demandInlined, viewOf } from "./Views.ts"

/** Reads the body, and returns a function that proposes it for a subject. */
const proposer = (call: Call): ((subject: string) => Proposal) => {
  const [request, normalize] = [readSchemaRequest(call.body()), call.flag("normalize")]
  return (subject) => {
    // The response would reveal the schema that the request inherits.
    if (request.schema === undefined) call.permissions.demand("read", subject)
    for (const reference of request.references)
      call.permissions.demand("read", qualify(reference.subject, contextOf(subject)))
    return { subject, request, normalize, skipsMapEntries: call.texts("client").includes("javascript") }
  }
}

/**
 * Runs `find` on the subject. If the call names no context, and the default context lacks the subject, its namesakes in
 * other contexts are tried. A subject that exists hides them, because their ids would mean other schemas to its readers.
 */
function* inAnyContext(
  state: RegistryState,
  call: Call,
  subject: string,
  find: (subject: string) => Task<Version>
): Task<Version> {
  const isUnqualified =
    call.context === undefined && call.segments[0] === subject && contextOf(subject) === DEFAULT_CONTEXT
  const contexts = isUnqualified && state.versions(subject, true).length === 0 ? [...state.highestIds.keys()] : []
  for (const namesake of contexts.sort().map((context) => qualify(subject, context))) {
    if (state.versions(namesake, true).length === 0 || !call.permissions.allows("read", namesake)) continue
    try {
      return yield* find(namesake)
    } catch (error) {
      if (!(error instanceof RegistryError)) throw error
    }
  }
  return yield* find(subject)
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
    fail(Code.SCHEMA_NOT_FOUND, `Schema not found. No version of "${subject}" has these metadata properties.`)
  )
}

const getVersion =
  (find: Find, bodyOf: (version: Version, state: RegistryState) => string) =>
  (call: Call): Plan => {
    const subject = call.subject("read")
    return {
      kind: "read",
      *run(state) {
        const found = yield* inAnyContext(state, call, subject(state), (one) =>
          immediate(() => find(state, one, call))(state)
        )
        return { body: bodyOf(yield* viewOf(state, call, found), state), records: [] }
      }
    }
  }

const checkCompatibility = (call: Call): Plan => {
  const [subject, propose, verbose] = [call.subject("read"), proposer(call), call.flag("verbose")]
  return {
    kind: "read",
    *run(state) {
      try {
        const messages = yield* check(state, propose(subject(state)), call.segments[1])
        return outcome({ is_compatible: messages.length === 0, ...(verbose && { messages }) })
      } catch (error) {
        if (!(verbose && error instanceof RegistryError && error.code === Code.INVALID_SCHEMA)) throw error
        return outcome({
          is_compatible: false,
          messages: [error instanceof UnparsedSchema ? error.message : `${INVALID_SCHEMA_START}: ${error.message}`]
        })
      }
    }
  }
}

const importedId = (state: RegistryState, { subject, request }: Proposal): number | undefined =>
  isImporting(state, subject) ? request.id : undefined

const registration = (call: Call): Plan => {
  const [subject, propose] = [call.subject("write"), proposer(call)]
  const proposalOf = (state: RegistryState): Proposal => {
    const proposal = propose(subject(state))
    const { request } = proposal
    if (request.changesTags) {
      fail(
        Code.INVALID_SCHEMA,
        '"schemaTagsToAdd" and "schemaTagsToRemove" are not supported. Edit the tags in the schema.'
      )
    }
    if (request.deleted && importedId(state, proposal) !== undefined)
      call.permissions.demand("delete", proposal.subject)
    const inherited = request.schema === undefined ? state.versions(proposal.subject).at(-1) : undefined
    demandInlined(state, call, inherited ?? { ...request, subject: proposal.subject })
    return proposal
  }
  return {
    kind: "write",
    url: () => call.aliasedUrl("/versions"),
    *repeated(state) {
      const proposal = proposalOf(state)
      if (importedId(state, proposal) !== undefined) return undefined
      const known = yield* repeatedRegistration(state, proposal)
      return known && outcome(versionFields(state, yield* viewOf(state, call, known)))
    },
    *run(state) {
      const proposal = proposalOf(state)
      const id = importedId(state, proposal)
      const { version, records } = yield* id === undefined
        ? register(state, proposal)
        : importVersion(state, proposal, id)
      return outcome(versionFields(state, yield* viewOf(state, call, version)), records)
    }
  }
}

const deletion = (call: Call): Plan => {
  const [subject, which, permanent] = [call.subject("delete"), call.segments[1], call.flag("permanent")]
  return {
    kind: "write",
    url: () => call.aliasedUrl(which === undefined ? "" : `/versions/${encodeURIComponent(which)}`),
    // Only the node that has the client can check its permission on the target of an alias.
    repeated: immediate((state) => void subject(state)),
    run: immediate(
      (state): Outcome =>
        which === undefined
          ? deleteSubject(state, subject(state), permanent)
          : deleteVersion(state, subject(state), which, permanent)
    )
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
        listedSubjects(state.subjects, call).filter(
          (one) => isShown(isDeleted(one)) && call.permissions.allows("describe", one)
        )
      )
    }),
  "GET subjects/*/versions": (call) => {
    const [subject, isShown] = [call.subject("describe"), shownBy(call)]
    return read((state) => {
      const versions = versionsOf(state, subject(state), isShown(true))
      return call.page(
        call.flag("deletedAsNegative")
          ? state.versions(subject(state), true).map(({ version, deleted }) => (deleted ? -version : version))
          : versions.flatMap(({ version, deleted }) => (isShown(deleted) ? [version] : []))
      )
    })
  },
  "GET subjects/*/versions/*": getVersion(inPath, versionBody),
  "GET subjects/*/versions/*/schema": getVersion(inPath, ({ schema }) => schema),
  "GET subjects/*/metadata": getVersion(withMetadata, versionBody),
  "GET subjects/*/versions/*/referencedby": (call) => {
    const subject = call.subject("read")
    return read((state) => {
      const referrers = state.referrersOf(findVersion(state, subject(state), call.segments[1]!, true))
      return call.page(
        [...new Set(referrers.flatMap(({ id, deleted }) => (deleted && !call.flag("deleted") ? [] : [id])))].sort(
          (a, b) => a - b
        )
      )
    })
  },
  "POST subjects/*": (call) => {
    const [subject, propose, deleted] = [call.subject("read"), proposer(call), call.flag("deleted")]
    return {
      kind: "read",
      *run(state) {
        const found = yield* inAnyContext(state, call, subject(state), (one) => lookUp(state, propose(one), deleted))
        return outcome(versionFields(state, yield* viewOf(state, call, found)))
      }
    }
  },
  "POST subjects/*/versions": registration,
  "POST compatibility/subjects/*/versions": checkCompatibility,
  "POST compatibility/subjects/*/versions/*": checkCompatibility,
  "DELETE subjects/*": deletion,
  "DELETE subjects/*/versions/*": deletion
}
