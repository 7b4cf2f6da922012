/** A schema's data contract is its metadata and rules. Decides which contract a request gets, and which it matches. */
import { normalForm, PARTS, type Part } from "./ContractShapes.ts"
import { type Content, isObject, type JsonObject, type Version } from "./Records.ts"
import type { RegistryState } from "./RegistryState.ts"
import { canonicalText } from "./SchemaRequest.ts"

export type Contract = Pick<Content, Part>

/** The configs that are merged below and above each part. */
const CONTRACT_CONFIGS = {
  metadata: ["defaultMetadata", "overrideMetadata"],
  ruleSet: ["defaultRuleSet", "overrideRuleSet"]
} as const

/** This property holds the version's number, so that equal schemas get different ids. */
export const VERSION_PROPERTY = "confluent:version"

export const propertyOf = ({ metadata }: Contract, name: string): string | undefined => {
  const { properties } = metadata ?? {}
  const value = isObject(properties) && Object.hasOwn(properties, name) ? properties[name] : null
  return typeof value === "object" ? undefined : String(value)
}

/** Returns the number in a request's `VERSION_PROPERTY`. With 0 or -1, a request leaves it to the registry. */
export const namedVersion = (request: Contract): string | undefined => {
  const number = propertyOf(request, VERSION_PROPERTY)
  return number === "0" || number === "-1" ? undefined : number
}

export const rulesOf = (ruleSet: JsonObject = {}): ReadonlyArray<JsonObject> =>
  Object.values(ruleSet).flat().filter(isObject)

/** Tests for tags inside the text. Reading and changing such tags is not supported. */
export const hasInlineTags = ({ schema }: Content): boolean =>
  schema.includes('"confluent:tags"') || (/confluent\.\w{1,20}_meta/.test(schema) && /\btags\b/.test(schema))

const nameOf = (item: unknown): unknown => (isObject(item) ? item.name : item)

const overlay = (below: unknown, above: unknown): unknown => {
  if (isObject(below) && isObject(above)) return { ...below, ...above }
  if (!Array.isArray(below) || !Array.isArray(above)) return above
  const replaced = new Set(above.map(nameOf))
  return [...below.filter((item) => !replaced.has(nameOf(item))), ...above]
}

/** A later layer replaces the properties, tags and rules that have the same name. */
const merged = (part: Part, layers: ReadonlyArray<unknown>): JsonObject | undefined => {
  const fields = new Map<string, unknown>()
  for (const [name, value] of layers.filter(isObject).flatMap((layer) => Object.entries(layer))) {
    if (value !== null) fields.set(name, overlay(fields.get(name), value))
  }
  return normalForm(part, Object.fromEntries(fields))
}

/** Sets `VERSION_PROPERTY`, or removes it. */
export const withVersion = (metadata: JsonObject | undefined, version: number | null): JsonObject | undefined =>
  merged("metadata", [metadata, { properties: { [VERSION_PROPERTY]: version } }])

export const hasContractConfigs = (state: RegistryState, subject: string): boolean =>
  PARTS.some((part) => CONTRACT_CONFIGS[part].some((name) => normalForm(part, state.setting("configs", subject, name))))

/** Returns the contract of a new version. A part that the request omits is inherited. */
export const contractOf = (state: RegistryState, subject: string, request: Contract, latest?: Contract): Contract => {
  const [metadata, ruleSet] = PARTS.map((part) => {
    const [below, above] = CONTRACT_CONFIGS[part].map((name) => state.setting("configs", subject, name))
    return merged(part, [below, request[part] ?? latest?.[part], above])
  })
  return { metadata, ruleSet }
}

const keys = new WeakMap<JsonObject, string>()

const keyOf = (part: Part, { [part]: value }: Contract): string => {
  if (value === undefined) return ""
  return keys.getOrInsertComputed(
    value,
    () => JSON.stringify(part === "metadata" ? withVersion(value, null) : normalForm(part, value)) ?? ""
  )
}

/** Ignores `VERSION_PROPERTY`. */
export const isSameContract = (a: Contract, b: Contract): boolean =>
  PARTS.every((part) => keyOf(part, a) === keyOf(part, b))

/**
 * Returns the versions that a request can mean, the closest first. A part that the request omits matches any.
 * `effective` is the request's `contractOf`.
 */
export const byContract = (
  versions: ReadonlyArray<Version>,
  request: Contract,
  effective: Contract
): ReadonlyArray<Version> => {
  const [asked, isNumbered] = [namedVersion(request), propertyOf(request, VERSION_PROPERTY) !== undefined]
  const parts = PARTS.filter((part) => request[part] !== undefined)
  const [configured, exact, equal]: [Array<Version>, Array<Version>, Array<Version>] = [[], [], []]
  for (const one of versions) {
    const number = propertyOf(one, VERSION_PROPERTY)
    if (asked === undefined ? isNumbered && number === undefined : asked !== (number ?? String(one.version))) continue
    if (parts.some((part) => keyOf(part, one) !== keyOf(part, request))) {
      if (isSameContract(one, effective)) configured.push(one)
    } else if (parts.every((part) => JSON.stringify(request[part]) === canonicalText(one[part] ?? {}))) exact.push(one)
    else equal.push(one)
  }
  return configured.concat(exact, equal)
}
