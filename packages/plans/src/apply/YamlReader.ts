/**
 * Reads YAML with line numbers, and collects mistakes instead of stopping at the first.
 *
 * Every scalar stays text, so that the names 007, 1e3 and no, and integers above 2^53, keep their spelling.
 */
import { didYouMean } from "@chronik-effect/core/base/Suggest.ts"
import { type Alias, isAlias, isMap, isNode, isScalar, isSeq, LineCounter, parseAllDocuments, visit } from "yaml"
import { invalidEntry, type Remark } from "./Reasons.ts"

export interface Field {
  readonly name: string
  readonly line: number
  readonly node: unknown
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
  /** Undefined if the text is not valid YAML. */
  readonly root: Field | undefined
  readonly #lines = new LineCounter()
  readonly #targets = new Map<Alias, unknown>()
  #values = 0

  constructor(text: string) {
    // A pretty error quotes its line, which may hold a password.
    const options = { schema: "failsafe", uniqueKeys: false, prettyErrors: false, lineCounter: this.#lines }
    const documents = [...parseAllDocuments(standardized(text), options)]
    const errors = documents.flatMap((document) => document.errors)
    // A stray tab also causes errors in the correct lines after it.
    const tabs = errors.filter(({ code }) => code === "TAB_AS_INDENT")
    for (const { pos, message } of tabs.length > 0 ? tabs : errors) {
      const { line } = this.#lines.linePos(pos[0])
      const advice = message.startsWith("Alias") ? ' Write a wildcard in quotes: "*".' : ""
      if (this.mistakes.at(-1)?.line !== line) this.reject({ line }, `This is not valid YAML. ${message}.${advice}`)
    }
    if (this.mistakes.length > 0) return
    const [first, second] = documents.map(({ contents }) => contents).filter((node) => !isEmpty(node))
    if (second) this.reject(this.#field("", second), "A second YAML document starts here. Merge it into the first.")
    const anchors = new Map<string, unknown>()
    visit(first ?? null, {
      Alias: (_, alias) => {
        this.#targets.set(alias, anchors.get(alias.source))
        if (!anchors.has(alias.source))
          this.reject(this.#field("", alias), "This alias has no anchor. Quote a name that starts with *.")
      },
      Value: (_, node) => {
        if (node.anchor !== undefined) anchors.set(node.anchor, node)
        if (node.tag?.startsWith("!"))
          this.reject(this.#field("", node), "YAML tags are not supported. Remove the tag.")
      }
    })
    this.root = this.#field("The file", first)
  }

  reject({ line }: { readonly line: number }, text: string): undefined {
    if (this.#values <= VALUES_MAX) this.mistakes.push(invalidEntry(line, text))
  }

  #field(name: string, node: unknown, place: unknown = node): Field {
    const line = isNode(place) && place.range ? this.#lines.linePos(place.range[0]).line : 0
    if (++this.#values === VALUES_MAX)
      this.reject({ line }, `With its aliases, the file has more than ${VALUES_MAX} values. Split it.`)
    return { name, line, node: this.#values > VALUES_MAX ? null : isAlias(node) ? this.#targets.get(node) : node }
  }

  /** Returns the entries of a map, including those that `<<` merges into it. */
  entries(field: Field | undefined, depth = 0): ReadonlyArray<Field> {
    if (field === undefined || isEmpty(field.node) || this.#values > VALUES_MAX) return []
    if (!isMap(field.node))
      return this.reject(field, `${field.name} must be a map, with lines of the form "NAME: ...".`) ?? []
    if (depth > MERGE_DEPTH_MAX) return this.reject(field, "This map merges itself, or is merged too deeply.") ?? []
    const found = new Map<string, Field>()
    for (const { key, value } of field.node.items) {
      const entry = this.#field(isScalar(key) ? String(key.value) : "", value, key)
      const earlier = found.get(entry.name)
      if (earlier === undefined) found.set(entry.name, entry)
      else this.reject(entry, `${entry.name} is already on line ${earlier.line}. Keep only one.`)
    }
    for (const merged of this.items(found.get("<<"))) {
      for (const entry of this.entries(merged, depth + 1)) if (!found.has(entry.name)) found.set(entry.name, entry)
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
    return isSeq(field.node) ? field.node.items.map((item) => this.#field(`An item of ${field.name}`, item)) : [field]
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
