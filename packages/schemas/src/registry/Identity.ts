/** Finds the version that a client means, although the client's library has printed the schema in its own way. */
import type { Role, SchemaSource } from "../model/SchemaFormat.ts"
import type { Content, Version } from "./Records.ts"
import { RegistryError } from "./RegistryError.ts"
import type { RegistryState } from "./RegistryState.ts"
import { sourceOf } from "./Sources.ts"
import type { Task } from "./Task.ts"

interface Wanted {
  readonly subject: string
  readonly content: Content
  readonly source: SchemaSource
  readonly normalize: boolean
  readonly isLookup?: boolean
}

/** The identities of versions, without and with normalization, so that a version is parsed only once. */
const identities = [new WeakMap<Version, Hashes>(), new WeakMap<Version, Hashes>()] as const
type Hashes = ReadonlyArray<string>

function* identitiesOf(
  state: RegistryState,
  { content: { schemaType }, source, normalize }: Wanted,
  role: Role
): Task<Hashes> {
  const { identities: texts = [source.text] } = yield { kind: "identify", type: schemaType, source, normalize, role }
  return texts.map((schema) =>
    state.hashOf({ schemaType, schema, references: [], metadata: undefined, ruleSet: undefined })
  )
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

/** Returns the first of `versions` that has an identity of the wanted schema. */
export function* equivalent(
  state: RegistryState,
  wanted: Wanted,
  versions: ReadonlyArray<Version>
): Task<Version | undefined> {
  if (versions.length === 0) return undefined
  const { normalize } = wanted
  const known = identities[normalize ? 1 : 0]
  const role = wanted.isLookup ? "lookup" : "registration"
  // Karapace stores a JSON Schema with sorted keys, while its clients keep sending their own order.
  const triesSorted = !normalize && wanted.content.schemaType === "JSON"
  const sorted = triesSorted ? yield* identitiesOf(state, { ...wanted, normalize: true }, role) : []
  for (const identity of new Set([...(yield* identitiesOf(state, wanted, role)), ...sorted])) {
    for (const version of versions) {
      const source = known.has(version) ? undefined : completeSource(state, version)
      if (source !== undefined) known.set(version, yield* identitiesOf(state, { ...wanted, source }, "version"))
      if (known.get(version)?.includes(identity)) return version
    }
  }
  // A client does not know that the subject's config normalizes, so it also means the schema as it sent it.
  const isUnasked = normalize && state.setting("configs", wanted.subject, "normalize") === true
  return isUnasked ? yield* equivalent(state, { ...wanted, normalize: false }, versions) : undefined
}
