/**
 * Reads the options of a broker in the caller's process. Programs pass environment variables and shared settings objects,
 * so a value is converted if its meaning is clear. An option that is invalid, or would have no effect, is an error.
 */
import { type Check, checkArgument, fields } from "@chronik-effect/core/base/Arguments.ts"
import type { EmbeddedOptions } from "./Options.ts"

type Fields = Record<string, unknown>
/** Returns the value in its documented form, or undefined to leave it out. It leaves an invalid value to its check. */
type Conversion = (value: unknown) => unknown

/** Unlike `instanceof`, this also works for values from another realm. */
const kindOf = (value: unknown): string => Object.prototype.toString.call(value).slice(8, -1)
const hasFields = (value: unknown): value is Fields => ["Object", "Module"].includes(kindOf(value))
const isMap = (value: unknown): value is ReadonlyMap<string, unknown> => kindOf(value) === "Map"

const number: Conversion = (value) => {
  if (typeof value !== "string") return typeof value === "bigint" ? Number(value) : value
  if (value.trim() === "") return undefined
  return Number.isFinite(Number(value)) ? Number(value) : value
}

const port: Conversion = (value) => (value === false ? undefined : number(value))

const flag: Conversion = (value) => (value === "true" || value === "false" ? value === "true" : value)

const record: Conversion = (value) => {
  if (!value || (Array.isArray(value) && value.length === 0)) return undefined
  if (isMap(value)) return Object.fromEntries(value)
  return hasFields(value) ? { ...value } : value
}

const hasText = (value: unknown): boolean =>
  Array.isArray(value) ? value.every(hasText) : /^(String|Number|Boolean|BigInt|URL|Uint8Array)$/.test(kindOf(value))

const config: Conversion = (value) => {
  const configs = record(value)
  if (!hasFields(configs)) return configs
  const set = Object.entries(configs).filter(([, one]) => one !== undefined && one !== null)
  return Object.fromEntries(set.map(([name, one]) => [name, hasText(one) ? String(one) : one]))
}

const logLevel: Conversion = (value) => {
  const level = String(value).toLowerCase().replace("warning", "warn")
  return ["silent", "off", "false", "0"].includes(level) ? "none" : level || undefined
}

const topics: Conversion = (value) =>
  Array.isArray(value) ? value.map((one) => (hasFields(one) ? converted(one, []) : one)) : value

const CONVERSIONS: ReadonlyMap<string, Conversion> = new Map(
  Object.entries({
    ...{ partitions: number, replicationFactor: number, nodes: number },
    ...{ traceSample: number, waitTimeout: number, fetchWait: number },
    ...{ schemaRegistry: flag, remoteControl: flag, metrics: flag, strict: flag },
    ...{ port, adminPort: port, users: record, config, logLevel, topics }
  })
)

/** The `known` options may also be inherited. A null means unset, but not for `dataDir`, where that would lose the data. */
function converted(given: Fields, known: ReadonlyArray<string>): Fields {
  const entries = [...new Set([...known, ...Object.keys(given)])].map((name) => {
    const value = name === "dataDir" ? given[name] : (given[name] ?? undefined)
    const convert = CONVERSIONS.get(name)
    return [name, value === undefined || convert === undefined ? value : convert(value)] as const
  })
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined))
}

/** Without a directory, these say what happens anyway. */
const TRUE_IN_MEMORY: ReadonlyArray<unknown> = ["", "ephemeral", "unsafe-no-fsync"]

const withStorage = ({ durability = "", ...others }: Fields): Fields =>
  durability === "" || (others.dataDir === undefined && TRUE_IN_MEMORY.includes(durability))
    ? others
    : { ...others, durability }

function conflictIn({ config = {}, ...options }: EmbeddedOptions): string | undefined {
  if (options.durability !== undefined && options.dataDir === undefined)
    return "durability needs dataDir, or the data is lost when the broker closes. Set dataDir, or remove durability."
  const differs = (option: unknown, name: string) => option !== undefined && String(option) !== config[name]
  const overlaps = [
    ["partitions", "num.partitions", differs(options.partitions, "num.partitions")],
    ["schemaRegistry", "schema.registry.enable", differs(options.schemaRegistry, "schema.registry.enable")],
    ["users", "sasl.jaas.config", Object.keys(options.users ?? {}).length > 0],
    ["port", "listeners", options.port && config.listeners && !String(config.listeners).includes(`:${options.port}`)]
  ] as const
  const found = overlaps.find(([, name, isConflict]) => name in config && isConflict)
  return found && `${found[0]} conflicts with config["${found[1]}"]. Remove one.`
}

/** Returns the options in their documented form. Throws a `TypeError` for an unknown name or an invalid value. */
export function readOptions<A extends EmbeddedOptions>(caller: string, given: A, checks: Record<string, Check>): A {
  const raw: unknown = given || {}
  const options = hasFields(raw) ? withStorage(converted(raw, Object.keys(checks))) : raw
  checkArgument(caller, "options", options, fields(checks))
  // The checks cover every field of `A`.
  const checked = options as A
  const conflict = conflictIn(checked)
  if (conflict !== undefined) throw new TypeError(`${caller}: ${conflict}`)
  return checked
}
