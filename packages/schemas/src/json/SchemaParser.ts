/** Parses a JSON Schema and its references into one graph. A `$ref` resolves within these texts, or not at all. */
import { InvalidSchema, type SchemaSource } from "../model/SchemaFormat.ts"
import { type Json, parseSchemaJson, quote, shorten } from "./JsonText.ts"
import { type Draft, invalidAt, Keywords, readKeywords } from "./Keywords.ts"
import { javaDraft, javaKeywords, type Reading } from "./Readings.ts"
import { ANYTHING, inPlace, NOTHING, nested, type Schema } from "./Schema.ts"

export interface ParsedJsonSchema {
  readonly source: SchemaSource
  readonly json: Json
  /** The schema for the codec: the first reading that is valid. */
  readonly root: Schema
  /** Both are `root` if validators agree. A reading is undefined if its validators reject the schema. */
  readonly readings: Readonly<Record<Reading, Schema | undefined>>
}

/** A document, or a subschema with its own `$id`. Pointers and anchors are relative to it. */
interface Resource {
  readonly json: Json
  readonly uri: string
  readonly place: string
  readonly draft: Draft
  readonly anchors: Map<string, Json>
}

interface Reference {
  readonly from: Schema
  readonly keyword: string
  readonly target: string
  readonly place: string
  readonly resource: Resource
}

/** The base of a document without an absolute `$id`. */
const BASE_URI = "schema://registry/"
/** Each reference is resolved against its base, so a long base would multiply the work. */
const URI_CHARACTERS_MAX = 2_000
/** The name under which `$recursiveAnchor` counts as a dynamic anchor. */
const RECURSIVE = ""
/** Each error in an unused definition costs an exception. */
const TOLERATED_ERRORS_MAX = 200

function attempt<Result>(run: () => Result): Result | InvalidSchema {
  try {
    return run()
  } catch (error) {
    if (error instanceof InvalidSchema) return error
    throw error
  }
}

/** Throws `InvalidSchema`. */
export function parseJsonSchema(source: SchemaSource): ParsedJsonSchema {
  const parser = new SchemaParser("ajv")
  const first = attempt(() => parser.parse(source))
  const agree = !(first instanceof InvalidSchema || parser.readingsDiffer)
  const second = agree ? first : attempt(() => new SchemaParser("java").parse(source))
  const [ajv, java] = [first, second].map((one) => (one instanceof InvalidSchema ? undefined : one))
  const valid = ajv ?? java
  if (valid === undefined) throw second
  return { source, ...valid, readings: { ajv: ajv?.root, java: java?.root } }
}

/** Returns what the path of a field starts with: the schema's title if it is one word, and otherwise `$`. */
export function rootName({ json }: ParsedJsonSchema): string {
  const title = json instanceof Map ? json.get("title") : undefined
  return typeof title === "string" && /^[\w.-]{1,80}$/.test(title) ? title : "$"
}

const absolute = (uri: string, base: string): string => URL.parse(uri, base)?.href ?? uri

function splitFragment(uri: string): [address: string, fragment: string] {
  const hash = uri.indexOf("#")
  return hash < 0 ? [uri, ""] : [uri.slice(0, hash), uri.slice(hash + 1)]
}

/** Decodes percent escapes. Generators also leave a literal "%" in names, which stays as it is. */
function decodeFragment(fragment: string): string {
  if (!fragment.includes("%")) return fragment
  return new URLSearchParams(`f=${fragment.replaceAll("+", "%2B").replaceAll("&", "%26")}`).get("f")!
}

function follow(json: Json, pointer: string): Json | undefined {
  let found: Json | undefined = json
  for (const step of pointer.split("/").slice(1)) {
    const name = step.replaceAll("~1", "/").replaceAll("~0", "~")
    if (found instanceof Map) found = found.get(name)
    else found = Array.isArray(found) && /^(0|[1-9]\d*)$/.test(name) ? found[Number(name)] : undefined
  }
  return found
}

class SchemaParser {
  private readonly schemas = new Map<Json, Schema>([
    [true, ANYTHING],
    [false, NOTHING]
  ])
  private readonly byUri = new Map<string, Resource>()
  private readonly byName = new Map<string, Resource>()
  private readonly documents: Array<Resource> = []
  private readonly dynamicAnchors = new Map<string, Map<Resource, Json>>()
  private readonly references: Array<Reference> = []

  private readonly reading: Reading
  private toleratedErrors = 0
  /** Whether the other reading may give another result. */
  readingsDiffer = false

  constructor(reading: Reading) {
    this.reading = reading
  }

  parse(source: SchemaSource): Pick<ParsedJsonSchema, "json" | "root"> {
    const json = this.document(undefined, source.text)
    for (const { name, text } of source.references) this.document(name, text)
    return { json, root: this.link(json) }
  }

  private choose<Value>(ajv: Value, java: Value): Value {
    this.readingsDiffer ||= ajv !== java
    return this.reading === "ajv" ? ajv : java
  }

  /** Runs a step whose error matters to everit only if validation reaches that place. */
  private tolerate(draft: Draft, step: () => Schema): Schema | InvalidSchema {
    const result = this.reading === "java" && draft <= 7 ? attempt(step) : step()
    if (result instanceof InvalidSchema && ++this.toleratedErrors > TOLERATED_ERRORS_MAX) throw result
    return result
  }

  private draftOf(json: Json, inherited: Draft): Draft {
    const uri = json instanceof Map ? json.get("$schema") : undefined
    if (typeof uri !== "string") return inherited
    if (/json-schema\.org\/schema#?$/.test(uri)) return this.choose(inherited, 4)
    const name = /json-schema\.org\/draft[-/](\d+)/.exec(uri)?.[1]
    return ([4, 6, 7, 2019, 2020] as const).find((one) => one === Number(name)) ?? inherited
  }

  /** Reads the schema itself, which has no name, or a reference. */
  private document(name: string | undefined, text: string): Json {
    const subject = name === undefined ? "The schema" : `The reference ${quote(name)}`
    const json = parseSchemaJson(
      text,
      (reason, at) => new InvalidSchema(`${subject} is not valid JSON: ${reason} at ${at}.`)
    )
    const [address] = splitFragment(name ?? "")
    const place = `${address}#`
    const uri = absolute(address, this.documents[0]?.uri ?? BASE_URI)
    // A reference without `$schema` was registered as draft 7, but validators read it in the draft of the root.
    const draft = this.draftOf(json, this.documents[0]?.draft ?? 7)
    const outer: Resource = { json, uri, place, draft: this.choose(this.draftOf(json, 7), draft), anchors: new Map() }
    const resource = this.identify(json, place, outer)
    this.documents.push(resource)
    if (name !== undefined) this.byName.set(address, resource)
    this.byUri.getOrInsert(uri, resource)
    this.read(json, place, resource)
    return json
  }

  /** Resolves all references, and returns the schema of `json`. */
  private link(json: Json): Schema {
    const broken = new Map<Schema, InvalidSchema>()
    // Resolving can read a schema under an unknown keyword, whose references then join this list.
    for (const reference of this.references) {
      const target = this.tolerate(reference.resource.draft, () => this.resolve(reference))
      if (target instanceof InvalidSchema) broken.set(reference.from, target)
      else reference.from.allOf = [...reference.from.allOf, target]
    }
    const root = this.schemas.get(json)!
    const loop = findLoop(root, broken)
    if (loop === undefined) return root
    throw invalidAt(
      this.references.find(({ from }) => loop.has(from))!.place,
      "the reference leads back to itself for the same value, so validation would never end. " +
        "Move the reference into a property or an item"
    )
  }

  /** Returns the resource that `json` belongs to. Of two resources with the same URI, references find the first. */
  private identify(json: Json, place: string, outer: Resource): Resource {
    if (!(json instanceof Map)) return outer
    const draft = this.draftOf(json, outer.draft)
    const id = json.get("$id") ?? (draft === 4 ? json.get("id") : undefined)
    const [address, anchor] = splitFragment(typeof id === "string" ? id : "")
    const uri = address === "" ? outer.uri : absolute(address, outer.uri)
    if (uri.length > URI_CHARACTERS_MAX)
      throw invalidAt(place, `the URI has more than ${URI_CHARACTERS_MAX} characters`)
    const resource = address === "" ? outer : { json, uri, place, draft, anchors: new Map() }
    if (address !== "" && !this.byUri.has(uri)) this.byUri.set(uri, resource)
    if (anchor !== "" && !resource.anchors.has(anchor)) resource.anchors.set(anchor, json)
    return resource
  }

  private read(json: Json, place: string, outer: Resource): Schema {
    if (json instanceof Map && json.size === 0) this.schemas.set(json, ANYTHING)
    const known = this.schemas.get(json)
    if (known !== undefined) return known
    if (!(json instanceof Map)) throw invalidAt(place, `expected an object or a boolean, but found ${quote(json)}`)
    const resource = json === outer.json ? outer : this.identify(json, place, outer)
    const counted = this.choose(json, javaKeywords(json, resource.draft))
    const keywords = new Keywords(counted, place, (child, childPlace) => this.read(child, childPlace, resource))
    const modern = resource.draft >= 2019
    keywords.string("$schema")
    keywords.string("$id")
    const dynamicAnchor = modern ? keywords.string("$dynamicAnchor") : undefined
    for (const anchor of [keywords.string("$anchor"), dynamicAnchor])
      if (anchor !== undefined && !resource.anchors.has(anchor)) resource.anchors.set(anchor, json)
    const dynamic = json === resource.json && json.get("$recursiveAnchor") === true ? RECURSIVE : dynamicAnchor
    if (dynamic !== undefined)
      this.dynamicAnchors.set(dynamic, (this.dynamicAnchors.get(dynamic) ?? new Map()).set(resource, json))
    this.readDefinitions(keywords, resource.draft)
    const from = readKeywords(keywords, this.choose(resource.draft, javaDraft(json, resource.draft)))
    this.schemas.set(json, from)
    for (const keyword of modern ? ["$ref", "$dynamicRef", "$recursiveRef"] : ["$ref"]) {
      const target = keywords.string(keyword)
      if (target !== undefined) this.references.push({ from, keyword, target, place: `${place}/${keyword}`, resource })
    }
    return from
  }

  /** Collects the identifiers in definitions. A reference to an invalid definition reads it again, and fails. */
  private readDefinitions(keywords: Keywords, draft: Draft): void {
    for (const keyword of ["definitions", "$defs"]) {
      keywords.map(keyword, (json, place) => {
        // Before 2019-09, validators allow other things than schemas here.
        if (draft >= 2019 || json instanceof Map) this.tolerate(draft, () => keywords.read(json, place))
        return ANYTHING
      })
    }
  }

  private resolve(reference: Reference): Schema {
    const { target, place } = reference
    const [address, encoded] = splitFragment(target)
    const resource = address === "" ? reference.resource : this.find(address, reference.resource)
    if (resource === undefined) {
      const advice = `Schemas are never fetched: register that schema, and add a reference named "${shorten(address, 300)}"`
      throw invalidAt(place, `cannot resolve ${quote(target)}. ${advice}`)
    }
    const fragment = decodeFragment(encoded)
    const pointed = fragment === "" || fragment[0] === "/" ? follow(resource.json, fragment) : undefined
    // Confluent's registry also looks for `$defs` in `definitions`.
    const moved = fragment.startsWith("/$defs/")
      ? follow(resource.json, fragment.replace("$defs", "definitions"))
      : undefined
    const json = pointed ?? moved ?? resource.anchors.get(fragment) ?? (fragment === "/" ? resource.json : undefined)
    if (json === undefined) throw invalidAt(place, `cannot resolve ${quote(target)}, because nothing is defined there`)
    const candidates = reference.keyword === "$ref" ? undefined : this.dynamicAnchors.get(fragment)
    if (candidates?.get(resource) !== json || candidates.size === 1)
      return this.read(json, resource.place + fragment, resource)
    // The outermost dynamic anchor wins. Only one in the root is the outermost on every path through the schema.
    const outermost = candidates.get(this.documents[0]!)
    if (outermost !== undefined) return this.schemas.get(outermost)!
    throw invalidAt(place, `${quote(target)} has several possible targets. Define its anchor in the root, or use $ref`)
  }

  private find(address: string, from: Resource): Resource | undefined {
    return this.byName.get(address) ?? this.byUri.get(absolute(address, from.uri))
  }
}

/**
 * Returns the schemas of a cycle that passes through no property or item, if validation can reach one. Throws the error
 * of a broken reference that validation can reach.
 */
function findLoop(root: Schema, broken: ReadonlyMap<Schema, InvalidSchema>): ReadonlySet<Schema> | undefined {
  const starts = [root]
  const finished = new Set<Schema>()
  const open = new Set<Schema>()
  const stack: Array<{ readonly schema: Schema; readonly next: Array<Schema> }> = []
  const enter = (schema: Schema): void => {
    if (finished.has(schema)) return
    if (broken.has(schema)) throw broken.get(schema)
    open.add(schema)
    stack.push({ schema, next: inPlace(schema) })
    for (const child of nested(schema)) if (child !== undefined) starts.push(child)
  }
  for (const start of starts) {
    enter(start)
    for (let top = stack.at(-1); top !== undefined; top = stack.at(-1)) {
      const next = top.next.pop()
      if (next === undefined) {
        open.delete(top.schema)
        finished.add(top.schema)
        stack.pop()
      } else if (open.has(next)) return new Set([...open].slice([...open].indexOf(next)))
      else enter(next)
    }
  }
  return undefined
}
