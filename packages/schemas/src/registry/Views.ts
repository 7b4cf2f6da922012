/** Applies the parameters that change how a schema is shown: `format`, `referenceFormat` and `findTags`. */
import type { Call } from "./Call.ts"
import { hasInlineTags } from "./Contracts.ts"
import { copyOf } from "./LazyVersion.ts"
import { formatted } from "./Queries.ts"
import type { Version } from "./Records.ts"
import { Code, fail } from "./RegistryError.ts"
import type { RegistryState } from "./RegistryState.ts"
import { referenced } from "./Sources.ts"
import { contextOf, qualify } from "./Subject.ts"
import type { Task } from "./Task.ts"

type Referrer = Pick<Version, "subject" | "schemaType" | "references">

/** `format=resolved` reveals all direct and indirect references, so the client must be allowed to read them. */
export const demandInlined = (state: RegistryState, call: Call, schema: Referrer): void => {
  if (call.text("format") !== "resolved" || schema.schemaType !== "AVRO") return
  const reached = new Set([schema])
  for (const { subject, references } of reached) {
    for (const reference of references) {
      call.permissions.demand("read", qualify(reference.subject, contextOf(subject)))
      reached.add(referenced(state, subject, reference))
    }
  }
}

export function* viewOf(state: RegistryState, call: Call, stored: Version): Task<Version> {
  if (call.texts("findTags").some(Boolean) && hasInlineTags(stored)) {
    fail(Code.BAD_REQUEST, 'The parameter "findTags" is not supported. Omit it, and read the tags from the schema.')
  }
  demandInlined(state, call, stored)
  const version = yield* formatted(state, stored, call.text("format"))
  if (call.text("referenceFormat") !== "qualified") return version
  const context = contextOf(stored.subject)
  const references = stored.references.map((one) => ({ ...one, subject: qualify(one.subject, context) }))
  return copyOf(version, { guid: state.guidOf(stored), references })
}
