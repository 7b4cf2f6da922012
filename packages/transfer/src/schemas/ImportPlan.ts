/** Compares two registries, and decides what an import must write. It never plans to remove or replace a schema. */
import { checkShape, normalForm, PARTS } from "@chronik-effect/schemas/registry/ContractShapes.ts"
import type { JsonObject, Scope, Version } from "@chronik-effect/schemas/registry/Records.ts"
import { RegistryError } from "@chronik-effect/schemas/registry/RegistryError.ts"
import { readSchemaRequest } from "@chronik-effect/schemas/registry/SchemaRequest.ts"
import { CONFIG_FIELDS } from "@chronik-effect/schemas/registry/Settings.ts"
import { checkSubject, contextOf } from "@chronik-effect/schemas/registry/Subject.ts"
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
  readonly conflicts: ReadonlyArray<string>
  /** The configs that the target cannot have. They do not stop the rest of the import. */
  readonly omissions: ReadonlyArray<string>
  /** The live versions that only the target has. */
  readonly kept: ReadonlyArray<Version>
}

export const nameOf = ({ subject, version }: Version): string => `version ${version} of ${subject}`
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
const missingVersions = (source: Inventory, target: Inventory, conflicts: Array<string>): ReadonlyArray<Version> => {
  const places = new Map(target.versions.map((one) => [nameOf(one), one]))
  const holders = new Map([...source.versions, ...target.versions].map((one) => [idOf(one), one]))
  const reserved = new Map(target.maxIds)
  return source.versions.filter((one) => {
    const [name, context] = [nameOf(one), contextOf(one.subject)]
    const [present, holder] = [places.get(name), holders.get(idOf(one))!]
    const rejection = present ? undefined : rejectionOf(() => checkVersion(one))
    if (rejection !== undefined) conflicts.push(`The target cannot store ${name}: ${rejection}`)
    if (present !== undefined && present.id !== one.id) {
      conflicts.push(`The id of ${name} is ${one.id} in the source, but ${present.id} in the target.`)
    } else if (!isSame(present ?? holder, one)) {
      const other = `${nameOf(present ?? holder)} in the ${places.has(nameOf(holder)) ? "target" : "source"}`
      conflicts.push(`The id ${one.id} of ${name} belongs to a different schema: ${other}.`)
    }
    // Any version's request can raise the highest id of its context.
    const maxId = source.maxIds.get(context)!
    const raisesId = (reserved.get(context) ?? -1) < maxId
    reserved.set(context, maxId)
    return present?.deleted !== one.deleted || (one.guid ?? present.guid) !== present.guid || raisesId
  })
}

export const planImport = (source: Inventory, target: Inventory): ImportPlan => {
  const [conflicts, omissions]: [Array<string>, Array<string>] = [[], []]
  const writes = [...missingVersions(source, target, conflicts)]
  const kept: Array<Version> = []
  const places = new Set(source.versions.map(nameOf))
  const subjects = Map.groupBy(source.versions, ({ subject }) => subject)
  for (const one of target.versions) {
    if (one.deleted || places.has(nameOf(one))) continue
    const siblings = subjects.get(one.subject)
    if (siblings === undefined || one.id > source.maxIds.get(contextOf(one.subject))!) kept.push(one)
    // The source has deleted it permanently. Its records stay readable here.
    else if (siblings.some(({ version }) => version > one.version)) writes.push({ ...one, deleted: true })
    else
      conflicts.push(`Only the target has ${nameOf(one)}. If the source has deleted it, delete it in the target too.`)
  }
  const bySubject = Map.groupBy(writes, ({ subject }): Scope => subject)
  const steps = [...source.settings].flatMap(([scope, { config, mode }]): ReadonlyArray<Step> => {
    const [present, versions] = [target.settings.get(scope)!, bySubject.get(scope) ?? []]
    const { body, omitted } = configRequest(config)
    omissions.push(...omitted.map((name) => `The config ${name} of ${scope ?? "the registry"} is not supported.`))
    const hasSameConfig = JSON.stringify(body) === JSON.stringify(configRequest(present.config).body)
    if (versions.length === 0 && hasSameConfig && (scope === null || mode === present.mode)) return []
    return [{ scope, versions, config: body, mode, hasConfig: Object.keys(present.config).length > 0 }]
  })
  // The copy would replace the configs of a registry in use with the defaults of a new one.
  if (source.versions.length === 0 && target.versions.length > 0) {
    conflicts.push("Only the target has schemas. Check that the two are not swapped, and that you may read the source.")
  }
  const mode = target.settings.get(null)!.mode
  if (steps.some(({ scope }) => mode === "READONLY_OVERRIDE" || (mode === "READONLY" && scope === null))) {
    conflicts.push(`The target's mode is ${mode}. Set it to READWRITE.`)
  }
  return { steps, conflicts, omissions, kept }
}
