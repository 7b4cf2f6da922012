/** Validates a record with Ajv, in a bounded number of steps, and names the field that fails. */
import type { ErrorObject, Options, ValidateFunction } from "ajv"
import { Ajv2020 } from "ajv/dist/2020.js"
import type { DataValidateFunction, DataValidationCxt } from "ajv/dist/types/index.js"
import { InvalidData } from "../model/SchemaFormat.ts"
import { type Handle, toAjvSchema } from "./AjvSchema.ts"
import { Decimal } from "./Decimal.ts"
import { type Json, type JsonObject, propertyStep, quote, shorten } from "./JsonText.ts"
import { Patterns, type Spend } from "./Patterns.ts"
import { inPlace, nested, type Schema } from "./Schema.ts"
import { violation } from "./ValueChecks.ts"

/** The steps that one record may take, in addition to `STEPS_PER_CHARACTER`. */
const STEPS_MIN = 1_000_000
const STEPS_PER_CHARACTER = 2
/** What Ajv's compiler costs per function, and per subschema in it. */
const COMPILE_STEPS = 300
const SUBSCHEMA_STEPS = 200

const OPTIONS: Options = {
  meta: false,
  validateSchema: false,
  addUsedSchema: false,
  strict: false,
  logger: false,
  ownProperties: true,
  loopRequired: 1
}

/** The state of one record's validation. */
interface Run {
  readonly record: Json
  /** The exact form of each array and object that Ajv sees. */
  readonly exact: Map<unknown, Array<Json> | JsonObject>
  readonly spend: Spend
  readonly patterns: Patterns
}

export class Validator {
  private readonly ajv: Ajv2020
  private readonly compiled = new Map<Schema, ValidateFunction>()
  private readonly root: Schema
  private readonly rootName: string
  private run: Run | undefined

  constructor(root: Schema, rootName: string) {
    this.root = root
    this.rootName = rootName
    // Ajv tells patterns apart by `toString`.
    const regExp = (pattern: string) => ({ test: (text: string) => this.test(pattern, text), toString: () => pattern })
    const code = { optimize: false, process: withoutPrototypes, regExp: Object.assign(regExp, { code: "re2" }) }
    this.ajv = new Ajv2020({ ...OPTIONS, code })
    this.ajv.addKeyword({ keyword: "exact", before: "not", compile: (handle: Handle) => this.exactKeyword(handle()) })
    this.ajv.addKeyword({ keyword: "lazy", compile: (handle: Handle) => this.lazyKeyword(handle()) })
  }

  /** Throws `InvalidData`. `characters` is the length of the record's text. */
  validate(record: Json, characters: number): void {
    const limit = STEPS_MIN + STEPS_PER_CHARACTER * characters
    let left = limit
    const spend: Spend = (steps) => {
      left -= steps
      if (left < 0) throw tooComplex(`takes more than ${limit} steps`)
    }
    this.run = { record, exact: new Map(), spend, patterns: new Patterns(spend) }
    try {
      const validate = this.compile(this.root)
      if (!validate(plain(record, this.run.exact))) throw this.invalid(record, mostUseful(validate.errors!))
    } catch (error) {
      // Ajv nests its code once per property and branch, and calls one function per reference.
      throw error instanceof RangeError ? tooComplex("nests too deeply") : error
    } finally {
      this.run = undefined
    }
  }

  private compile(schema: Schema): ValidateFunction {
    return this.compiled.getOrInsertComputed(schema, () => {
      const { spend } = this.run!
      spend(COMPILE_STEPS)
      return this.ajv.compile(toAjvSchema(schema, () => spend(SUBSCHEMA_STEPS)))
    })
  }

  private test(pattern: string, text: string): boolean {
    const result = this.run!.patterns.test(pattern, text)
    if (typeof result === "boolean") return result
    throw new InvalidData(
      `Cannot validate the record, because the schema's pattern ${quote(pattern)} cannot be run: ${shorten(result)}. ` +
        "Patterns run on RE2, which has no backreferences and almost no lookaround. Produce the record with a client's serializer."
    )
  }

  private lazyKeyword(schema: Schema): DataValidateFunction {
    const check: DataValidateFunction = (data, context) => {
      const validate = this.compile(schema)
      if (validate(data, context)) return true
      this.run!.spend(validate.errors!.length)
      check.errors = [mostUseful(validate.errors!)]
      return false
    }
    return check
  }

  private exactKeyword(schema: Schema): DataValidateFunction {
    const width = nested(schema).length + inPlace(schema).length + schema.required.size
    const check: DataValidateFunction = (data, context) => {
      const run = this.run!
      const value = exactValue(run, data, context!)
      run.spend(
        0.2 + width / 20 + (value instanceof Map ? value.size / 4 : Array.isArray(value) ? value.length / 50 : 0)
      )
      const found = violation(schema, value, run.spend)
      if (found === undefined) return true
      run.spend(2)
      check.errors = [{ keyword: found.keyword, params: { must: found.must }, instancePath: context!.instancePath }]
      return false
    }
    return check
  }

  private invalid(record: Json, { instancePath, params, keyword, message }: ErrorObject): InvalidData {
    let path = this.rootName
    let value: Json | undefined = record
    for (const step of instancePath.split("/").slice(1)) {
      const name = step.replaceAll("~1", "/").replaceAll("~0", "~")
      path += Array.isArray(value) ? `[${name}]` : propertyStep(name)
      value = childOf(value, name)
    }
    const extra: string | undefined = params.additionalProperty ?? params.unevaluatedProperty ?? params.propertyName
    let problem = ` ${params.must ? `must ${params.must()}` : message}`
    if (keyword === "required") problem = `${propertyStep(params.missingProperty)} is required`
    else if (keyword === "type") problem = ` must be of type ${[params.type].flat().join(" or ")}`
    else if (keyword === "false schema") problem = " is not allowed"
    else if (extra !== undefined) problem = `${propertyStep(extra)} is not allowed`
    return new InvalidData(`The record does not match the schema: ${shorten(path, 500)}${shorten(problem, 500)}.`)
  }
}

const tooComplex = (what: string): InvalidData =>
  new InvalidData(
    `Cannot validate the record, because validation ${what}. Simplify the schema, or produce the record with a client's serializer.`
  )

/** Ajv's code collects evaluated properties in `{}`, where it would also find `constructor`. Strings stay as they are. */
const withoutPrototypes = (code: string): string =>
  code.replace(/"(?:[^"\\]|\\.)*"|(props\d+ (?:=|\|\|) )\{\}/g, (text, start) =>
    start ? `${start}Object.create(null)` : text
  )

/** Converts a value for Ajv. Ajv checks only the type of a number, so 0 stands for all integers and 0.5 for the rest. */
function plain(value: Json, exact: Run["exact"]): unknown {
  if (value instanceof Decimal) return value.isInteger ? 0 : 0.5
  if (value === null || typeof value !== "object") return value
  const converted = Array.isArray(value)
    ? value.map((item) => plain(item, exact))
    : Object.fromEntries([...value].map(([name, member]) => [name, plain(member, exact)]))
  exact.set(converted, value)
  return converted
}

const childOf = (parent: Json | undefined, key: string | number): Json | undefined =>
  parent instanceof Map ? parent.get(String(key)) : Array.isArray(parent) ? parent[Number(key)] : undefined

function exactValue(run: Run, data: unknown, { parentData, parentDataProperty }: DataValidationCxt): Json {
  if (typeof data !== "number") return run.exact.get(data) ?? (data as Json)
  return parentData === undefined ? run.record : childOf(run.exact.get(parentData), parentDataProperty)!
}

/**
 * Picks one error. A failed union lists an error per branch before its own. A branch of another type or with another
 * discriminator was not meant, so the deepest of the other errors says the most.
 */
function mostUseful(errors: ReadonlyArray<ErrorObject>): ErrorObject {
  const last = errors.at(-1)!
  if (last.keyword !== "anyOf" && last.keyword !== "oneOf") return last.keyword === "propertyNames" ? last : errors[0]!
  if (last.params.passingSchemas) return last
  const meant = errors.filter(
    ({ keyword, instancePath }) => keyword !== "enum" && (keyword !== "type" || instancePath !== last.instancePath)
  )
  return meant.reduce((best, error) => (error.instancePath.length > best.instancePath.length ? error : best))
}
