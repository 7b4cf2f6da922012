/** The compatibility configs and the modes of the registry, of contexts and of subjects. */

import { checkShape, normalForm, type Part } from "./ContractShapes.ts"
import { rulesOf } from "./Contracts.ts"
import type { JsonObject, Scope } from "./Records.ts"
import { Code, fail } from "./RegistryError.ts"
import type { RegistryState } from "./RegistryState.ts"
import { propertiesOf } from "./SchemaRequest.ts"
import { checkSubject, contextOf, localName, qualify } from "./Subject.ts"
import { type Outcome, outcome } from "./Task.ts"

const LEVELS = ["NONE", ...["BACKWARD", "FORWARD", "FULL"].flatMap((level) => [level, `${level}_TRANSITIVE`])]
const MODES = ["READWRITE", "READONLY", "READONLY_OVERRIDE", "IMPORT", "FORWARD"]
const IMPORT_MODES = ["IMPORT", "FORWARD"]

export const levelOf = (state: RegistryState, scope: Scope): string =>
  String(state.setting("configs", scope, "compatibilityLevel") ?? "BACKWARD")

export const modeOf = (state: RegistryState, scope: Scope): string =>
  state.modes.get(null)?.mode === "READONLY_OVERRIDE"
    ? "READONLY_OVERRIDE"
    : String(state.setting("modes", scope, "mode") ?? "READWRITE")

/** Returns whether registrations bring their own ids. */
export const isImporting = (state: RegistryState, scope: Scope): boolean => IMPORT_MODES.includes(modeOf(state, scope))

/** Returns the subject for which this one is another name. An alias is not inherited, and is followed only once. */
export const aliasOf = (state: RegistryState, subject: string): string | undefined => {
  const alias = state.configs.get(subject)?.alias
  if (typeof alias !== "string" || alias === "" || localName(subject) === "") return undefined
  return qualify(alias, contextOf(subject))
}

const nameOf = (scope: Scope): string => (scope === null ? "The registry" : `Subject "${scope}"`)

export const readOnlyProblem = (mode: string, scope: Scope): string | undefined =>
  mode.startsWith("READONLY") ? `${nameOf(scope)} is in read-only mode. Set the mode to READWRITE first.` : undefined

export const checkWritable = (state: RegistryState, scope: Scope): void => {
  const problem = readOnlyProblem(modeOf(state, scope), scope)
  if (problem !== undefined) fail(Code.NOT_PERMITTED, problem)
}

/** Returns why a subject in this mode rejects a new version that brings no id. */
export const registrationProblem = (mode: string, subject: string): string | undefined =>
  IMPORT_MODES.includes(mode)
    ? `Subject "${subject}" is in import mode. Give an "id", or set the mode to READWRITE.`
    : readOnlyProblem(mode, subject)

const choice = (code: number, name: string, choices: ReadonlyArray<string>, value: unknown): string =>
  choices.find((one) => typeof value === "string" && one === value.toUpperCase()) ??
  fail(code, `Invalid ${name}. It must be one of ${choices.join(", ")}.`)

/** Checks a value, and returns its stored form. */
type ConfigField = (value: unknown, name: string) => unknown

const invalid = (name: string, expected: string): never => fail(Code.INVALID_CONFIG, `"${name}" must be ${expected}.`)

const flag: ConfigField = (value, name) => (typeof value === "boolean" ? value : invalid(name, "true or false"))

const contractPart =
  (part: Part): ConfigField =>
  (value, name) => {
    checkShape(part, propertiesOf({ [name]: value }, name), name)
    const normal = normalForm(part, value)
    const rules = part === "ruleSet" ? rulesOf(normal) : []
    // Rules are merged by name.
    if (new Set(rules.flatMap((rule) => rule.name ?? [])).size === rules.length) return normal
    return fail(Code.INVALID_RULE_SET, `Each rule of "${name}" needs a name of its own.`)
  }

/** The supported configs, by their names in a request. */
export const CONFIG_FIELDS: ReadonlyMap<string, ConfigField> = new Map(
  Object.entries<ConfigField>({
    compatibility: (value) => choice(Code.INVALID_CONFIG, "compatibility level", LEVELS, value),
    compatibilityPolicy: (value, name) => choice(Code.INVALID_CONFIG, name, ["STRICT", "LENIENT"], value),
    compatibilityGroup: (value, name) =>
      typeof value === "string" && value.length <= 255 ? value : invalid(name, "a string of at most 255 characters"),
    alias: (value, name) => {
      checkSubject(typeof value === "string" ? value : invalid(name, "the name of a subject"))
      return value
    },
    normalize: flag,
    validateFields: flag,
    validateNewSchemas: flag,
    defaultMetadata: contractPart("metadata"),
    overrideMetadata: contractPart("metadata"),
    defaultRuleSet: contractPart("ruleSet"),
    overrideRuleSet: contractPart("ruleSet")
  })
)

const configValue = (name: string, value: unknown): unknown => {
  if (value === null) return undefined
  if (name === "validateRules" && value === false) return value
  const field = CONFIG_FIELDS.get(name)
  if (field !== undefined) return field(value, name)
  return fail(
    Code.INVALID_CONFIG,
    `The config "${name.slice(0, 100)}" is not supported. The supported configs are ${[...CONFIG_FIELDS.keys()].join(", ")}.`
  )
}

/** With `inherited`, a subject without its own config gets the one that applies to it, instead of an error. */
export const getConfig = (state: RegistryState, scope: Scope, inherited: boolean): JsonObject => {
  const own = state.configs.get(scope)
  if (scope !== null && !inherited) {
    return own ?? fail(Code.CONFIG_NOT_FOUND, `Subject '${scope}' does not have subject-level compatibility configured`)
  }
  const names = [...CONFIG_FIELDS.keys()].filter((name) => name !== "alias")
  const effective = Object.fromEntries(names.map((name) => [name, state.setting("configs", scope, name)]))
  return { ...effective, ...own, compatibilityLevel: levelOf(state, scope) }
}

/** Clients send null for those of these fields that they do not set. */
const KEPT_BY_NULL = ["compatibility", "compatibilityPolicy", "compatibilityGroup", "normalize"]

/** Changes the fields that the request has. Null removes a field, but one of `KEPT_BY_NULL` only if nothing is set. */
export const putConfig = (state: RegistryState, scope: Scope, request: JsonObject): Outcome => {
  if (scope !== null) checkSubject(scope)
  const kept = Object.values(request).some((value) => value !== null) ? KEPT_BY_NULL : []
  const given = Object.entries(request).filter(
    ([name, value]) => value !== null || (CONFIG_FIELDS.has(name) && !kept.includes(name))
  )
  if (given.length === 0) fail(Code.INVALID_CONFIG, 'The request sets nothing. Send {"compatibility": "BACKWARD"}.')
  const changes = given.map(([name, value]) => [
    name === "compatibility" ? "compatibilityLevel" : name,
    configValue(name, value)
  ])
  checkWritable(state, scope)
  const value: JsonObject = { ...state.configs.get(scope), ...Object.fromEntries(changes) }
  const { compatibilityLevel: compatibility, ...others } = value
  return outcome({ compatibility, ...others }, [{ type: "CONFIG", subject: scope, value }])
}

export const deleteConfig = (state: RegistryState, scope: Scope): Outcome => {
  checkWritable(state, scope)
  if (scope !== null && !state.configs.has(scope)) {
    fail(Code.SUBJECT_NOT_FOUND, `Subject "${scope}" has no compatibility level of its own.`)
  }
  return outcome(getConfig(state, scope, false), [{ type: "CONFIG", subject: scope }])
}

export const getMode = (state: RegistryState, scope: Scope, inherited: boolean): JsonObject =>
  scope === null || inherited
    ? { mode: modeOf(state, scope) }
    : (state.modes.get(scope) ??
      fail(Code.MODE_NOT_FOUND, `Subject '${scope}' does not have subject-level mode configured`))

export const putMode = (state: RegistryState, scope: Scope, request: JsonObject, force: boolean): Outcome => {
  if (scope !== null) checkSubject(scope)
  if (request.mode === null) return outcome({}, [{ type: "MODE", subject: scope }])
  const mode = choice(Code.INVALID_MODE, "mode", MODES, request.mode)
  if (mode === "IMPORT" && !force && modeOf(state, scope) !== "IMPORT") {
    const covers = (subject: string) =>
      scope === null || subject === scope || (localName(scope) === "" && contextOf(subject) === contextOf(scope))
    if (state.subjects.some((subject) => covers(subject) && state.versions(subject).length > 0)) {
      fail(Code.NOT_PERMITTED, `${nameOf(scope)} already has schemas. To import more anyway, add ?force=true.`)
    }
  }
  return outcome({ mode }, [{ type: "MODE", subject: scope, value: { mode } }])
}

/** With `recursive`, the subjects of a context lose their modes too. The null scope stands for the default context. */
export const deleteMode = (state: RegistryState, scope: Scope, recursive: boolean): Outcome => {
  const hasMode = scope === null || state.modes.has(scope)
  if (!hasMode && !recursive) fail(Code.SUBJECT_NOT_FOUND, `Subject "${scope}" has no mode of its own.`)
  const others = recursive && localName(scope ?? "") === "" ? [...state.modes.keys()] : []
  const scopes = new Set([scope, ...others.filter((one) => contextOf(one ?? "") === contextOf(scope ?? ""))])
  return outcome(
    hasMode ? getMode(state, scope, false) : {},
    [...scopes].map((subject) => ({ type: "MODE", subject }))
  )
}
