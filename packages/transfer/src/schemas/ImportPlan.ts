/** Compares two registries, and decides what an import must write. It never plans to remove or replace a schema. */
import { checkShape, normalForm, PARTS } from "@chronik-effect/schemas/registry/ContractShapes.ts"
import type { JsonObject, Scope, Version } from "@chronik-effect/schemas/registry/Records.ts"
import { RegistryError } from "@chronik-effect/schemas/registry/RegistryError.ts"
import { readSchemaRequest } from "@chronik-effect/schemas/registry/SchemaRequest.ts"
import { CONFIG_FIELDS } from "@chronik-effect/schemas/registry/Settings.ts"
import { checkSubject, contextOf } from "@chronik-effect/schemas/registry/Subject.ts"
import type { ImportReason } from "./ImportReason.ts"
import type { Inventory, Settings } from "./Inventory.ts"

/** The writes for one scope. `config` has all fields of a request, with null for those to remove. */
export interface Step extends Settings {
  readonly scope: Scope
  readonly versions: ReadonlyArray<Version>
  /** Whether the target has a config for the scope. */
  readonly hasConfig: boolean
}

export interface ImportPlan {
  readonly steps: ReadonlyArray<Step>
  /** Why nothing may be written. */
  readonly conflicts: ReadonlyArray<ImportReason>
  /** The configs that the target cannot have. They do not stop the rest of the import. */
  readonly omissions: ReadonlyArray<ImportReason>
  /** The live versions that only the target has. */
  readonly kept: ReadonlyArray<Version>
}

const placeOf = ({ subject, version }: Version): string => `${version} ${subject}`
const idOf = ({ subject, id }: Version): string => `${id} ${contextOf(subject)}`

const outlineOf = (one: Version): string =>
  JSON.stringify([one.schemaType, one.references, PARTS.map((part) => normalForm(part, one[part]))])

const isSame = (a: Version, b: Version): boolean => a.schema === b.schema && outlineOf(a) === outlineOf(b)

/** Returns the reason for which the built-in registry would reject a request. */
const rejectionOf = (check: () => void): string | undefined => {
  try {
    return void check()
  } catch (error) {
    if (error instanceof RegistryError) return error.message
    throw error
  }
}

const checkVersion = (version: Version): void => {
  checkSubject(version.subject)
  const request = readSchemaRequest({ ...version })
  for (const part of PARTS) checkShape(part, request[part])
}

/** Splits a config into a request that sets it, and the names of the fields that no request can set. */
const configRequest = ({
  compatibilityLevel,
  ...others
}: JsonObject): { body: JsonObject; omitted: ReadonlyArray<string> } => {
  const body: Record<string, unknown> = Object.fromEntries([...CONFIG_FIELDS.keys()].map((name) => [name, null]))
  const omitted: Array<string> = []
  for (const [name, value] of Object.entries({ ...others, compatibility: compatibilityLevel })) {
    const field = CONFIG_FIELDS.get(name)
    if (value === undefined || value === null || (field === undefined && !value)) continue
    const set = (): void => {
      body[name] = field?.(value, name) ?? null
    }
    if (field === undefined || rejectionOf(set) !== undefined) omitted.push(name)
  }
  return { body, omitted }
}

/** Returns the source's versions that the target lacks, or has in another state. */
const missingVersions = (
  source: Inventory,
  target: Inventory,
  conflicts: Array<ImportReason>
): ReadonlyArray<Version> => {
  const places = new Map(target.versions.map((one) => [placeOf(one), one]))
  const holders = new Map([...source.versions, ...target.versions].map((one) => [idOf(one), one]))
  const reserved = new Map(target.maxIds)
  return source.versions.filter((one) => {
    const context = contextOf(one.subject)
    const [present, holder] = [places.get(placeOf(one)), holders.get(idOf(one))!]
    const rejection = present ? undefined : rejectionOf(() => checkVersion(one))
    if (rejection !== undefined)
      conflicts.push({ _tag: "version-rejected", subject: one.subject, version: one.version, detail: rejection })
    if (present !== undefined && present.id !== one.id) {
      conflicts.push({
        _tag: "id-differs",
        subject: one.subject,
        version: one.version,
        sourceId: one.id,
        targetId: present.id
      })
    } else if (!isSame(present ?? holder, one)) {
      const { subject, version } = present ?? holder
      const side = places.has(placeOf(holder)) ? "target" : "source"
      conflicts.push({
        _tag: "id-taken",
        subject: one.subject,
        version: one.version,
        id: one.id,
        holder: { subject, version },
        side
      })
    }
    // Any version's request can raise the highest id of its context.
    const maxId = source.maxIds.get(context)!
    const raisesId = (reserved.get(context) ?? -1) < maxId
    reserved.set(context, maxId)
    return present?.deleted !== one.deleted || (one.guid ?? present.guid) !== present.guid || raisesId
  })
}

export const planImport = (source: Inventory, target: Inventory): ImportPlan => {
  const [conflicts, omissions]: [Array<ImportReason>, Array<ImportReason>] = [[], []]
  const writes = [...missingVersions(source, target, conflicts)]
  const kept: Array<Version> = []
  const places = new Set(source.versions.map(placeOf))
  const subjects = Map.groupBy(source.versions, ({ subject }) => subject)
  for (const one of target.versions) {
    if (one.deleted || places.has(placeOf(one))) continue
    const siblings = subjects.get(one.subject)
    if (siblings === undefined || one.id > source.maxIds.get(contextOf(one.subject))!) kept.push(one)
    // The source has deleted it permanently. Its records stay readable here.
    else if (siblings.some(({ version }) => version > one.version)) writes.push({ ...one, deleted: true })
    else conflicts.push({ _tag: "version-deleted-in-source", subject: one.subject, version: one.version })
  }
  const bySubject = Map.groupBy(writes, ({ subject }): Scope => subject)
  const steps = [...source.settings].flatMap(([scope, { config, mode }]): ReadonlyArray<Step> => {
    const [present, versions] = [target.settings.get(scope)!, bySubject.get(scope) ?? []]
    const { body, omitted } = configRequest(config)
    omissions.push(...omitted.map((name): ImportReason => ({ _tag: "config-unsupported", config: name, scope })))
    const hasSameConfig = JSON.stringify(body) === JSON.stringify(configRequest(present.config).body)
    if (versions.length === 0 && hasSameConfig && (scope === null || mode === present.mode)) return []
    return [{ scope, versions, config: body, mode, hasConfig: Object.keys(present.config).length > 0 }]
  })
  // The copy would replace the configs of a registry in use with the defaults of a new one.
  if (source.versions.length === 0 && target.versions.length > 0) {
    conflicts.push({ _tag: "source-empty-target-not" })
  }
  const mode = target.settings.get(null)!.mode
  if (steps.some(({ scope }) => mode === "READONLY_OVERRIDE" || (mode === "READONLY" && scope === null))) {
    conflicts.push({ _tag: "target-read-only", mode })
  }
  return { steps, conflicts, omissions, kept }
}
