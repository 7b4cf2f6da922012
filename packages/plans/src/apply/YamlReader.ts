/**
 * Reads YAML files with line numbers, and collects mistakes instead of stopping at the first.
 *
 * Every scalar stays text, so that the names 007, 1e3 and no, and integers above 2^53, keep their spelling.
 */
import { didYouMean } from "@chronik-effect/core/base/Suggest.ts"
import {
  type Alias,
  type Document,
  isAlias,
  isMap,
  isNode,
  isScalar,
  isSeq,
  LineCounter,
  parseAllDocuments,
  visit
} from "yaml"
import type { InputFile } from "./Inputs.ts"
import { invalidEntry, type Remark } from "./Reasons.ts"
import type { SourceMap } from "./SourceMap.ts"

interface ParsedFile {
  readonly path: string
  /** The number that stands for the whole file. */
  readonly line: number
  readonly lines: LineCounter
}

export interface Field {
  readonly name: string
  readonly line: number
  readonly node: unknown
  readonly file: ParsedFile
}

/** Bounds the work that aliases can cause. */
const VALUES_MAX = 1_000_000
const MERGE_DEPTH_MAX = 20

/** Replaces line ends and indentation that editors write but YAML forbids. Tabs among spaces have no known width. */
function standardized(text: string): string {
  const lines = text
    .replace(/\r*\n|\r/g, "\n")
    .replace(/^[ \u00a0]+/gm, (indent) => " ".repeat(indent.length))
    .replace(/^([\w\t .-]+:)\u00a0/gm, "$1 ")
  return /^ +[^\s#]/m.test(lines) ? lines : lines.replace(/^\t+/gm, (tabs) => "  ".repeat(tabs.length))
}

export const isEmpty = (node: unknown): boolean =>
  !isNode(node) || (isScalar(node) && node.type === "PLAIN" && /^(|~|null)$/i.test(String(node.value)))

export class YamlReader {
  readonly mistakes: Array<Remark> = []
  readonly #sources: SourceMap
  readonly #targets = new Map<Alias, unknown>()
  #values = 0

  constructor(sources: SourceMap) {
    this.#sources = sources
  }

  /** Returns the documents that are not empty, or none if the text is not valid YAML. `line` stands for the file. */
  read({ path, text }: InputFile): { readonly line: number; readonly roots: ReadonlyArray<Field> } {
    const lines = new LineCounter()
    // A pretty error quotes its line, which may hold a password.
    const options = { schema: "failsafe", uniqueKeys: false, prettyErrors: false, lineCounter: lines }
    const documents = [...parseAllDocuments(standardized(text), options)]
    const file = { path, lines, line: this.#sources.add(path, lines.lineStarts.length) }
    const errors = documents.flatMap((document) => document.errors)
    // A stray tab also causes errors in the correct lines after it.
    const tabs = errors.filter(({ code }) => code === "TAB_AS_INDENT")
    for (const { pos, message } of tabs.length > 0 ? tabs : errors) {
      const line = file.line + lines.linePos(pos[0]).line
      const advice = message.startsWith("Alias") ? ' Write a wildcard in quotes: "*".' : ""
      if (this.mistakes.at(-1)?.line !== line) this.reject({ line }, `This is not valid YAML. ${message}.${advice}`)
    }
    const valid = errors.length > 0 ? [] : documents.filter(({ contents }) => !isEmpty(contents))
    return { line: file.line, roots: valid.map((document) => this.#root(file, document)) }
  }

  /** An anchor belongs to its document. */
  #root(file: ParsedFile, { contents }: Document): Field {
    const anchors = new Map<string, unknown>()
    visit(contents, {
      Alias: (_, alias) => {
        this.#targets.set(alias, anchors.get(alias.source))
        if (!anchors.has(alias.source))
          this.reject(
            this.#field(file, "", alias),
            "This alias has no anchor in its document. Quote a name that starts with *."
          )
      },
      Value: (_, node) => {
        if (node.anchor !== undefined) anchors.set(node.anchor, node)
        if (node.tag?.startsWith("!"))
          this.reject(this.#field(file, "", node), "YAML tags are not supported. Remove the tag.")
      }
    })
    return this.#field(file, "The file", contents)
  }

  reject({ line }: { readonly line: number }, text: string): undefined {
    if (this.#values <= VALUES_MAX) this.mistakes.push(invalidEntry(line, text))
  }

  rejectRepeat(field: Field, what: string, earlier: number): undefined {
    const { path, line } = this.#sources.placeOf(earlier)
    const where = path === field.file.path ? `on line ${line}` : `in ${path}:${line}`
    return this.reject(field, `${what} is already ${where}. Keep only one.`)
  }

  #field(file: ParsedFile, name: string, node: unknown, place: unknown = node): Field {
    const line = file.line + (isNode(place) && place.range ? file.lines.linePos(place.range[0]).line : 0)
    if (++this.#values === VALUES_MAX)
      this.reject(
        { line },
        `With its aliases, the input has more than ${VALUES_MAX} values. Apply it in several parts.`
      )
    const target = isAlias(node) ? this.#targets.get(node) : node
    return { name, line, file, node: this.#values > VALUES_MAX ? null : target }
  }

  #distinct(entries: ReadonlyArray<Field>): Map<string, Field> {
    const found = new Map<string, Field>()
    for (const entry of entries) {
      const earlier = found.get(entry.name)
      if (earlier === undefined) found.set(entry.name, entry)
      else this.rejectRepeat(entry, entry.name, earlier.line)
    }
    return found
  }

  /** Returns the entries of several maps, as if they were written in one. */
  joinedEntries(fields: ReadonlyArray<Field>): ReadonlyArray<Field> {
    return [...this.#distinct(fields.flatMap((field) => this.entries(field))).values()]
  }

  /** Returns the entries of a map, including those that `<<` merges into it. */
  entries(field: Field | undefined, depth = 0): ReadonlyArray<Field> {
    if (field === undefined || isEmpty(field.node) || this.#values > VALUES_MAX) return []
    if (!isMap(field.node))
      return this.reject(field, `${field.name} must be a map, with lines of the form "NAME: ...".`) ?? []
    if (depth > MERGE_DEPTH_MAX) return this.reject(field, "This map merges itself, or is merged too deeply.") ?? []
    const found = this.#distinct(
      field.node.items.map(({ key, value }) =>
        this.#field(field.file, isScalar(key) ? String(key.value) : "", value, key)
      )
    )
    for (const merged of this.items(found.get("<<"))) {
      for (const entry of this.entries(merged, depth + 1)) found.getOrInsert(entry.name, entry)
    }
    found.delete("<<")
    return [...found.values()]
  }

  /** Returns the entries of a map with fixed keys. Keys that start with `x-` are ignored, so that they can hold anchors. */
  fields<Key extends string>(field: Field, keys: ReadonlyArray<Key>): Partial<Record<Key, Field>> {
    const found: Partial<Record<Key, Field>> = {}
    for (const entry of this.entries(field)) {
      const key = keys.find((one) => one === entry.name)
      // Without a space after its colon, a key includes its value, which may be a password.
      const name = entry.name.replace(/([:= ]).+/s, "$1...")
      if (key !== undefined) found[key] = entry
      else if (!name.startsWith("x-"))
        this.reject(
          entry,
          `The key "${name}" is unknown.${didYouMean(name, keys) || ` The keys are ${keys.join(", ")}.`}`
        )
    }
    return found
  }

  /** Returns the items of a list. Any other value is a list of one. */
  items(field: Field | undefined): ReadonlyArray<Field> {
    if (field === undefined || this.#values > VALUES_MAX) return []
    const { file, name, node } = field
    return isSeq(node) ? node.items.map((item) => this.#field(file, `An item of ${name}`, item)) : [field]
  }

  text(field: Field | undefined): string | undefined {
    if (field === undefined) return undefined
    const { name, node } = field
    if (isEmpty(node)) return this.reject(field, `${name} has no value. Add one, or remove the line.`)
    return isScalar(node) ? String(node.value) : this.reject(field, `${name} must be a single value.`)
  }

  boolean(field: Field | undefined): boolean | undefined {
    const text = this.text(field)
    if (field === undefined || text === undefined) return undefined
    if (/^(true|yes|on)$/i.test(text)) return true
    return /^(false|no|off)$/i.test(text) ? false : this.reject(field, `${field.name} must be true or false.`)
  }
}
