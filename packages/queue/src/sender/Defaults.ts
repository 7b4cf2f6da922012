/**
 * Stores the defaults that a worker could not reproduce, so that they are the same in each attempt. Such a default changes
 * between validations of one job, or is a current time. A constant is not stored, because a worker's schema may not know
 * its field yet.
 *
 * The schema's output cannot be stored, because a worker would transform it again, and it may hold computed data that does
 * not belong in a topic. So a payload only gains fields that the schema reads, and only if its output stays the same.
 */
import { exactJson } from "@chronik-effect/core/base/ExactJson.ts"
import { isSameValue } from "../api/Host.ts"

/** A computation that yields JSON to validate, and continues with the schema's output or with `INVALID`. */
export type Validations<A> = Generator<string, A, unknown>
export const INVALID: unique symbol = Symbol("invalid")

/** How many different fields of a topic are examined. */
const FIELDS_MAX = 1_000
/** How often a new field is sampled. A coin flip passes for a constant once in 65,536 processes. */
const SAMPLES = 16
const DAY_MS = 86_400_000
/** No default has this value. */
const OTHER = [["other"]]

interface Field {
  readonly path: ReadonlyArray<string>
  /** The path without the indexes of arrays. */
  readonly name: string
  readonly value: unknown
}

const isObject = (value: unknown): value is Record<string, unknown> => typeof value === "object" && value !== null

const valueAt = (root: unknown, path: Field["path"]): unknown => path.reduce((at, key) => Object(at)[key], root)

function addedFields(input: unknown, output: unknown, parent: Omit<Field, "value">): Array<Field> {
  if (!isObject(input) || !isObject(output)) return []
  return Object.entries(output).flatMap(([key, value]) => {
    const field = { path: [...parent.path, key], name: `${parent.name}.${Array.isArray(input) ? "" : key}`, value }
    if (Object.hasOwn(input, key)) return addedFields(input[key], value, field)
    return value === undefined || key === "__proto__" ? [] : [field]
  })
}

function withFields(json: string, fields: ReadonlyArray<Field>): string {
  const payload: unknown = JSON.parse(json)
  for (const { path, value } of fields) Object(valueAt(payload, path.slice(0, -1)))[path.at(-1)!] = value
  try {
    return exactJson("send()", "value", payload)
  } catch {
    // A default that JSON would change cannot be stored.
    return json
  }
}

/**
 * Returns whether a value holds a time from two days ago to a year ahead. Sampling cannot detect a clock that counts
 * seconds or days, such as in today's date or in an expiry in Unix time.
 */
function hasCurrentTime(value: unknown, seen = new Set<unknown>()): boolean {
  const isCurrent = (ms: number): boolean => ms > Date.now() - 2 * DAY_MS && ms < Date.now() + 366 * DAY_MS
  if (typeof value === "number") return isCurrent(value) || isCurrent(value * 1_000)
  if (typeof value === "string") return isCurrent(Date.parse(/^\d{4}-\d\d-\d\d/.exec(value)?.[0] ?? ""))
  if (!isObject(value) || seen.has(value)) return false
  seen.add(value)
  const parts = typeof value.toJSON === "function" ? [value.toJSON()] : Object.values(value)
  return parts.some((part) => hasCurrentTime(part, seen))
}

/** Blocks until the clock has advanced. A timer would let later jobs overtake this one, and tests replace timers. */
const waitOneMillisecond = (): void => void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1)

/** The first job that has lacked a field. Concurrent jobs share the work of sampling it. */
interface Example {
  readonly json: string
  readonly fields: ReadonlyArray<Field>
  samples: number
}

/** What is known about the fields that one schema adds, by name. */
export class Defaults {
  /** An example is replaced with undefined once it has been sampled. */
  readonly #examples = new Map<string, Example | undefined>()
  readonly #varying = new Set<string>()
  readonly #isStorable = new Map<string, boolean>();

  /** Returns JSON that validates to `output` again, or undefined if it finds none. */
  *stableJson(json: string, output: unknown): Validations<string | undefined> {
    const input: unknown = JSON.parse(json)
    if (isSameValue(input, output)) return json
    const fields = addedFields(input, output, { path: [], name: "" })
    yield* this.#sample(json, fields)
    const first = yield* this.#filled(json, fields)
    const again = yield first
    if (isSameValue(again, output)) return first
    // A default that seldom changes can pass all samples.
    this.#noteChanges(fields, again)
    for (const candidate of new Set([yield* this.#filled(json, fields), json]))
      if (candidate !== first && isSameValue(yield candidate, output)) return candidate
    return undefined
  }

  *#sample(json: string, fields: ReadonlyArray<Field>): Validations<void> {
    const own: Example = { json, fields, samples: 0 }
    const known = this.#examples.size
    for (const { name } of fields)
      if (!this.#examples.has(name) && this.#examples.size < FIELDS_MAX) this.#examples.set(name, own)
    if (this.#examples.size > known) waitOneMillisecond()
    for (const { name } of fields) {
      const example = this.#examples.get(name)
      if (example === undefined) continue
      for (; example.samples < SAMPLES && !this.#varying.has(name); example.samples++)
        this.#noteChanges(example.fields, yield example.json)
      this.#examples.set(name, undefined)
    }
  }

  #noteChanges(fields: ReadonlyArray<Field>, output: unknown): void {
    if (output === INVALID) return
    for (const { name, path, value } of fields)
      if (this.#varying.size < FIELDS_MAX && !isSameValue(valueAt(output, path), value)) this.#varying.add(name)
  }

  /** Returns the JSON with the defaults that must be stored. */
  *#filled(json: string, fields: ReadonlyArray<Field>): Validations<string> {
    const stored: Array<Field> = []
    for (const field of fields.filter(({ name, value }) => this.#varying.has(name) || hasCurrentTime(value))) {
      if (!this.#isStorable.has(field.name) && this.#isStorable.size < FIELDS_MAX)
        this.#isStorable.set(field.name, yield* isDefault(json, field))
      if (this.#isStorable.get(field.name)) stored.push(field)
    }
    return stored.length > 0 ? withFields(json, stored) : json
  }
}

const bySchema = new WeakMap<object, Defaults>()

/** Returns one `Defaults` per schema, because a program may call `queue.topic` for each job. */
export function defaultsOf(schema: object): Defaults {
  const defaults = bySchema.get(schema) ?? new Defaults()
  bySchema.set(schema, defaults)
  return defaults
}

/** A schema keeps a default that it is given, and notices another value. It overwrites a field that it computes. */
function* isDefault(json: string, field: Field): Validations<boolean> {
  const hasValue = (output: unknown): boolean =>
    output !== INVALID && isSameValue(valueAt(output, field.path), field.value)
  return hasValue(yield withFields(json, [field])) && !hasValue(yield withFields(json, [{ ...field, value: OTHER }]))
}
