/**
 * Reads the options of a broker in the caller's process. Programs pass environment variables and shared settings objects,
 * so a value is converted if its meaning is clear, and an option that has no effect causes a process warning.
 */
import { type Check, checkArgument, fields } from "@chronik-effect/core/base/Arguments.ts"
import { nearMiss } from "@chronik-effect/core/base/Suggest.ts"
import { LOG_LEVELS } from "@chronik-effect/server/config/NodeSettings.ts"
import type { EmbeddedOptions } from "./Options.ts"

type Fields = Record<string, unknown>
type Warn = (message: string) => void
/** Returns the value in its documented form, or undefined to leave it out. It leaves an invalid value to its check. */
type Conversion = (value: unknown, name: string, warn: Warn) => unknown

export const warnAbout = (caller: string, message: string): void =>
  process.emitWarning(`chronik-effect: ${caller}: ${message}`)

/** Unlike `instanceof`, this also works for values from another realm. */
const kindOf = (value: unknown): string => Object.prototype.toString.call(value).slice(8, -1)
const hasFields = (value: unknown): value is Fields => ["Object", "Module"].includes(kindOf(value))
const isMap = (value: unknown): value is ReadonlyMap<string, unknown> => kindOf(value) === "Map"

const number = (value: unknown): unknown => {
  if (typeof value !== "string") return typeof value === "bigint" ? Number(value) : value
  if (value.trim() === "") return undefined
  return Number.isFinite(Number(value)) ? Number(value) : value
}

const port: Conversion = (value, name, warn) => {
  if (!Number.isNaN(value)) return value === false ? undefined : (number(value) ?? 0)
  warn(`${name} is NaN, so the broker picks a free port. Set it to a port number or to 0.`)
  return 0
}

const flag: Conversion = (value) => (value === "true" || value === "false" ? value === "true" : value)

const record = (value: unknown): unknown => {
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

const logLevel: Conversion = (value, _name, warn) => {
  const level = String(value).toLowerCase().replace("warning", "warn")
  if (["silent", "off", "false", "0"].includes(level)) return "none"
  if (nearMiss(level, LOG_LEVELS) !== undefined) return level
  if (level !== "") warn(`logLevel "${level}" is ignored. The levels are ${LOG_LEVELS.join(", ")}.`)
  return undefined
}

const topics: Conversion = (value, _name, warn) =>
  Array.isArray(value) ? value.map((one) => (hasFields(one) ? converted(one, Object.keys(one), warn) : one)) : value

const CONVERSIONS: ReadonlyMap<string, Conversion> = new Map(
  Object.entries({
    ...{ partitions: number, replicationFactor: number, nodes: number },
    ...{ traceSample: number, waitTimeout: number, fetchWait: number },
    ...{ schemaRegistry: flag, remoteControl: flag, metrics: flag, strict: flag },
    ...{ port, adminPort: port, users: record, config, logLevel, topics }
  })
)

function converted(given: Fields, names: ReadonlyArray<string>, warn: Warn): Fields {
  const entries = names.map((name) => {
    const value = given[name] ?? undefined
    const convert = CONVERSIONS.get(name)
    return [name, value === undefined || convert === undefined ? value : convert(value, name, warn)] as const
  })
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined))
}

function reviewNames(caller: string, given: Fields, known: ReadonlyArray<string>): void {
  const unknown = Object.keys(given).filter((name) => !known.includes(name) && (given[name] ?? undefined) !== undefined)
  const unused = known.filter((name) => given[name] === undefined)
  for (const name of unknown) {
    const meant = nearMiss(name, unused)
    if (meant !== undefined) throw new TypeError(`${caller}: there is no option "${name}". Did you mean "${meant}"?`)
  }
  if (unknown.length === 0) return
  const names = unknown.map((name) => JSON.stringify(name)).join(", ")
  warnAbout(caller, `unknown options are ignored: ${names}. The options are ${known.join(", ")}.`)
}

/** Leaves `durability` in the options only if the broker has a directory. */
function withStorage({ dataDir, durability, ...others }: Fields, warn: Warn): Fields {
  if (durability === "ephemeral") {
    if (dataDir !== undefined) warn('dataDir is ignored, because durability is "ephemeral". The data stays in memory.')
    return others
  }
  if (dataDir !== undefined) return { ...others, dataDir, ...(durability !== "" && { durability }) }
  if (durability && durability !== "unsafe-no-fsync") {
    warn(
      "durability has no effect without dataDir, so the data is lost when the broker closes. Set dataDir to keep it."
    )
  }
  return others
}

function reviewOverlaps({ config = {}, ...options }: EmbeddedOptions, warn: Warn): void {
  const ignored = (loser: string, winner: string) => warn(`${loser} is ignored, because ${winner} is set. Remove one.`)
  const differs = (option: unknown, name: string) =>
    option !== undefined && name in config && String(option) !== config[name]
  if (differs(options.partitions, "num.partitions")) ignored("partitions", 'config["num.partitions"]')
  if (differs(options.schemaRegistry, "schema.registry.enable")) {
    ignored('config["schema.registry.enable"]', "schemaRegistry")
  }
  if (Object.keys(options.users ?? {}).length > 0 && "sasl.jaas.config" in config) {
    ignored('config["sasl.jaas.config"]', "users")
  }
  if (options.port && config.listeners && !String(config.listeners).includes(`:${options.port}`)) {
    ignored("port", 'config["listeners"]')
  }
  if (options.host === "")
    warn('host is empty, so the broker listens on all interfaces. To confirm that, use "0.0.0.0".')
}

/** Returns the options in their documented form. Throws a `TypeError` for a misspelled name or an invalid value. */
export function readOptions<A extends EmbeddedOptions>(caller: string, given: A, checks: Record<string, Check>): A {
  const warn: Warn = (message) => warnAbout(caller, message)
  let options: unknown = given || {}
  if (hasFields(options)) {
    reviewNames(caller, options, Object.keys(checks))
    if (options.dataDir === null) warn("dataDir is null, so the data stays in memory. To confirm that, leave it out.")
    options = withStorage(converted(options, Object.keys(checks), warn), warn)
  }
  checkArgument(caller, "options", options, fields(checks))
  // The checks cover every field of `A`.
  const checked = options as A
  reviewOverlaps(checked, warn)
  return checked
}
