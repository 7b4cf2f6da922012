/** Parses a JSON Schema and its references into one graph. A `$ref` resolves within these texts, or not at all. */
import { InvalidSchema, type SchemaSource } from "../model/SchemaFormat.ts"
import { type Json, parseJson, quote, shorten } from "./JsonText.ts"
import { type Draft, invalidAt, Keywords, readKeywords } from "./Keywords.ts"
import { ANYTHING, inPlace, NOTHING, nested, type Schema } from "./Schema.ts"

export interface ParsedJsonSchema {
  readonly source: SchemaSource
  readonly json: Json
  readonly root: Schema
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

/** Throws `InvalidSchema`. */
export function parseJsonSchema(source: SchemaSource): ParsedJsonSchema {
  const parser = new SchemaParser()
  const json = parser.document(undefined, source.text)
  for (const { name, text } of source.references) parser.document(name, text)
  return { source, json, root: parser.link(json) }
}

/** Returns what the path of a field starts with: the schema's title if it is one word, and otherwise `$`. */
export function rootName({ json }: ParsedJsonSchema): string {
  const title = json instanceof Map ? json.get("title") : undefined
  return typeof title === "string" && /^[\w.-]{1,80}$/.test(title) ? title : "$"
}

function draftOf(json: Json, place: string, inherited: Draft): Draft {
  const uri = json instanceof Map ? json.get("$schema") : undefined
  if (typeof uri !== "string") return inherited
  const name = /json-schema\.org\/draft[-/](\d+)/.exec(uri)?.[1]
  if (name === undefined) return inherited
  const draft = ([4, 6, 7, 2019, 2020] as const).find((one) => one === Number(name))
  if (draft !== undefined) return draft
  throw invalidAt(`${place}/$schema`, `${quote(uri)} is not supported. Use draft 4, 6, 7, 2019-09 or 2020-12`)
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

  /** Reads the schema itself, which has no name, or a reference. */
  document(name: string | undefined, text: string): Json {
    const subject = name === undefined ? "The schema" : `The reference ${quote(name)}`
    const json = parseJson(text, (reason, at) => new InvalidSchema(`${subject} is not valid JSON: ${reason} at ${at}.`))
    const [address] = splitFragment(name ?? "")
    const place = `${address}#`
    const uri = absolute(address, this.documents[0]?.uri ?? BASE_URI)
    const outer: Resource = { json, uri, place, draft: draftOf(json, place, 7), anchors: new Map() }
    const resource = this.identify(json, place, outer)
    this.documents.push(resource)
    if (name !== undefined) this.byName.set(address, resource)
    if (!this.byUri.has(uri)) this.byUri.set(uri, resource)
    this.read(json, place, resource)
    return json
  }

  /** Resolves all references, and returns the schema of `json`. */
  link(json: Json): Schema {
    // Resolving can read a schema under an unknown keyword, whose references then join this list.
    for (const reference of this.references) reference.from.allOf = [...reference.from.allOf, this.resolve(reference)]
    const root = this.schemas.get(json)!
    const loop = findLoop(root)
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
    const draft = draftOf(json, place, outer.draft)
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
    const keywords = new Keywords(json, place, (child, childPlace) => this.read(child, childPlace, resource))
    const modern = resource.draft >= 2019
    keywords.string("$schema")
    keywords.string("$id")
    const dynamicAnchor = modern ? keywords.string("$dynamicAnchor") : undefined
    for (const anchor of [keywords.string("$anchor"), dynamicAnchor])
      if (anchor !== undefined && !resource.anchors.has(anchor)) resource.anchors.set(anchor, json)
    const dynamic = json === resource.json && json.get("$recursiveAnchor") === true ? RECURSIVE : dynamicAnchor
    if (dynamic !== undefined)
      this.dynamicAnchors.set(dynamic, (this.dynamicAnchors.get(dynamic) ?? new Map()).set(resource, json))
    const from = readKeywords(keywords, resource.draft)
    this.schemas.set(json, from)
    for (const keyword of modern ? ["$ref", "$dynamicRef", "$recursiveRef"] : ["$ref"]) {
      const target = keywords.string(keyword)
      if (target !== undefined) this.references.push({ from, keyword, target, place: `${place}/${keyword}`, resource })
    }
    return from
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
    const json = pointed ?? resource.anchors.get(fragment) ?? (fragment === "/" ? resource.json : undefined)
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

/** Returns the schemas of a cycle that passes through no property or item, if validation can reach one. */
function findLoop(root: Schema): ReadonlySet<Schema> | undefined {
  const starts = [root]
  const finished = new Set<Schema>()
  const open = new Set<Schema>()
  const stack: Array<{ readonly schema: Schema; readonly next: Array<Schema> }> = []
  const enter = (schema: Schema): void => {
    if (finished.has(schema)) return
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
