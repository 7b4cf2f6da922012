/** Finds the version that a client means, although the client's library has printed the schema in its own way. */
import type { SchemaSource } from "../model/SchemaFormat.ts"
import type { Content, Version } from "./Records.ts"
import { RegistryError } from "./RegistryError.ts"
import type { RegistryState } from "./RegistryState.ts"
import { sourceOf } from "./Sources.ts"
import type { Task } from "./Task.ts"

interface Wanted {
  readonly content: Content
  readonly source: SchemaSource
  readonly normalize: boolean
}

/** The identities of versions, without and with normalization, so that a version is parsed only once. */
const identities = [new WeakMap<Version, string>(), new WeakMap<Version, string>()] as const

function* identityOf(state: RegistryState, { content: { schemaType }, source, normalize }: Wanted): Task<string> {
  const { text = source.text } = yield { kind: "identify", type: schemaType, source, normalize }
  return state.hashOf({ schemaType, schema: text, references: [], metadata: undefined, ruleSet: undefined })
}

/** A version that was copied from another registry may have lost a reference. It must not fail other lookups. */
const completeSource = (state: RegistryState, version: Version): SchemaSource | undefined => {
  try {
    return sourceOf(state, version.subject, version)
  } catch (error) {
    if (error instanceof RegistryError) return undefined
    throw error
  }
}

/** Returns the first of `versions` that has the identity of the wanted schema. */
export function* equivalent(
  state: RegistryState,
  wanted: Wanted,
  versions: ReadonlyArray<Version>
): Task<Version | undefined> {
  if (versions.length === 0) return undefined
  const { normalize } = wanted
  const known = identities[normalize ? 1 : 0]
  const identity = yield* identityOf(state, wanted)
  for (const version of versions) {
    const source = known.has(version) ? undefined : completeSource(state, version)
    if (source !== undefined) known.set(version, yield* identityOf(state, { content: version, source, normalize }))
    if (known.get(version) === identity) return version
  }
  return undefined
}
