/** The compatibility configs and the modes of the registry, of contexts and of subjects. */
import type { JsonObject, Scope } from "./Records.ts"
import { Code, fail } from "./RegistryError.ts"
import type { RegistryState } from "./RegistryState.ts"
import { checkSubject, contextOf, localName } from "./Subject.ts"
import { type Outcome, outcome } from "./Task.ts"

const LEVELS = ["NONE", ...["BACKWARD", "FORWARD", "FULL"].flatMap((level) => [level, `${level}_TRANSITIVE`])]
const MODES = ["READWRITE", "READONLY", "READONLY_OVERRIDE", "IMPORT"]
/** The number of subjects that may have their own config, and their own mode. */
export const SCOPES_MAX = 500_000

export const levelOf = (state: RegistryState, scope: Scope): string =>
  String(state.setting("configs", scope, "compatibilityLevel") ?? "BACKWARD")

export const modeOf = (state: RegistryState, scope: Scope): string =>
  state.modes.get(null)?.mode === "READONLY_OVERRIDE"
    ? "READONLY_OVERRIDE"
    : String(state.setting("modes", scope, "mode") ?? "READWRITE")

const nameOf = (scope: Scope): string => (scope === null ? "The registry" : `Subject "${scope}"`)

export const checkWritable = (state: RegistryState, scope: Scope): void => {
  if (!modeOf(state, scope).startsWith("READONLY")) return
  fail(Code.NOT_PERMITTED, `${nameOf(scope)} is in read-only mode. Set the mode to READWRITE first.`)
}

const choice = (code: number, name: string, choices: ReadonlyArray<string>, value: unknown): string =>
  choices.find((one) => typeof value === "string" && one === value.toUpperCase()) ??
  fail(code, `"${name}" must be one of ${choices.join(", ")}.`)

/** Returns the stored form of a field of a config request. */
const configField = (name: string, value: unknown): JsonObject => {
  if (name === "compatibility") return { compatibilityLevel: choice(Code.INVALID_CONFIG, name, LEVELS, value) }
  if (name === "compatibilityPolicy") return { [name]: choice(Code.INVALID_CONFIG, name, ["STRICT", "LENIENT"], value) }
  if (name === "normalize" && typeof value === "boolean") return { normalize: value }
  if (name === "compatibilityGroup" && typeof value === "string" && value.length <= 255) return { [name]: value }
  if (/^validate(Fields|Rules)$/.test(name) && value === false) return {}
  return fail(
    Code.INVALID_CONFIG,
    `The config "${name.slice(0, 100)}" is not supported, or has an invalid value. The supported configs are ` +
      "compatibility, compatibilityPolicy, compatibilityGroup and normalize."
  )
}

const checkScope = (settings: ReadonlyMap<Scope, unknown>, scope: Scope): void => {
  if (scope !== null) checkSubject(scope)
  if (settings.size < SCOPES_MAX || settings.has(scope)) return
  fail(Code.NOT_PERMITTED, `At most ${SCOPES_MAX} subjects may have their own settings. Delete unused settings first.`)
}

/** With `inherited`, a subject without its own config gets the one that applies to it, instead of an error. */
export const getConfig = (state: RegistryState, scope: Scope, inherited: boolean): JsonObject => {
  const own = state.configs.get(scope)
  if (scope !== null && !inherited) {
    return own ?? fail(Code.CONFIG_NOT_FOUND, `Subject "${scope}" has no compatibility level of its own.`)
  }
  const names = ["normalize", "compatibilityPolicy", "compatibilityGroup"]
  const effective = Object.fromEntries(names.map((name) => [name, state.setting("configs", scope, name)]))
  return { ...effective, ...own, compatibilityLevel: levelOf(state, scope) }
}

/** Changes the fields that the request has. A null field is left as it is. */
export const putConfig = (state: RegistryState, scope: Scope, request: JsonObject): Outcome => {
  checkScope(state.configs, scope)
  const given = Object.entries(request).filter(([, value]) => value !== null)
  if (given.length === 0) fail(Code.INVALID_CONFIG, 'The request sets nothing. Send {"compatibility": "BACKWARD"}.')
  const changes: JsonObject = Object.assign({}, ...given.map(([name, value]) => configField(name, value)))
  checkWritable(state, scope)
  const { compatibilityLevel: compatibility, ...others } = changes
  const value = { ...state.configs.get(scope), ...changes }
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
    : (state.modes.get(scope) ?? fail(Code.MODE_NOT_FOUND, `Subject "${scope}" has no mode of its own.`))

export const putMode = (state: RegistryState, scope: Scope, request: JsonObject, force: boolean): Outcome => {
  checkScope(state.modes, scope)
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

export const deleteMode = (state: RegistryState, scope: Scope): Outcome => {
  if (scope !== null && !state.modes.has(scope))
    fail(Code.SUBJECT_NOT_FOUND, `Subject "${scope}" has no mode of its own.`)
  return outcome(getMode(state, scope, false), [{ type: "MODE", subject: scope }])
}
