/**
 * Generates Avro schemas from a seed, as JSON values, and changes them in the ways that schemas evolve.
 *
 * The pools of names are small, so that names collide across namespaces and aliases match. Some results are invalid on
 * purpose, or by chance.
 */

// biome-ignore lint/suspicious/noExplicitAny: the mutations edit arbitrary JSON, valid or not
export type Node = any

export class Random {
  private state: number
  constructor(seed: number) {
    this.state = Math.imul(seed, 0x9e3779b1)
  }
  /** Returns an integer from 0 to `end` - 1 (SplitMix32). */
  below(end: number): number {
    this.state = (this.state + 0x9e3779b9) | 0
    let x = Math.imul(this.state ^ (this.state >>> 16), 0x21f0aaad)
    x = Math.imul(x ^ (x >>> 15), 0x735a2d97)
    return Math.floor((((x ^ (x >>> 15)) >>> 0) / 2 ** 32) * end)
  }
  percent(chance: number): boolean {
    return this.below(100) < chance
  }
  pick<A>(items: ReadonlyArray<A>): A {
    return items[this.below(items.length)]!
  }
  shuffled<A>(items: ReadonlyArray<A>): Array<A> {
    const rest = [...items]
    return items.map(() => rest.splice(this.below(rest.length), 1)[0]!)
  }
}

const PRIMITIVES = ["null", "boolean", "int", "long", "float", "double", "bytes", "string"]
const NAMESPACES = ["", "a", "a.b", "shop"]
const NAMES = "Order Item Card Value Node Kind Hash Größe map constructor A B C D E F".split(" ")
const FIELDS = "id name next total tags a b c __proto__ string".split(" ")
const SYMBOLS = ["RED", "GREEN", "BLUE", "NaN", "_4"]
const LOGICAL = [
  { type: "int", logicalType: "date" },
  { type: "long", logicalType: "timestamp-micros" },
  { type: "long", logicalType: "timestamp-millis" },
  { type: "string", logicalType: "uuid" },
  { type: "bytes", logicalType: "decimal", precision: 30, scale: 4 },
  { type: "bytes", logicalType: "decimal", precision: 2, scale: 5 },
  { type: "string", "avro.java.string": "String", doc: "dropped" }
]
/** `toText` removes the quotes and the "#" of a string such as "#1.10", which leaves a number with exactly that text. */
const NUMBERS = "0 -0 -7 9223372036854775807 9007199254740993 1.10 1e3 -0.0 1e7 1.5E-4 0.001 4.9e-324".split(" ")
const TEXTS = ["", "RED", "NaN", "1.5f", 'é"\\/\n\u001f\u007f😀', "\\u001f"]

export const toText = (schema: Node, indent = 0): string =>
  JSON.stringify(schema, undefined, indent).replace(/"#([^"]*)"/g, "$1")

const isNamed = (node: Node): boolean => ["record", "error", "enum", "fixed"].includes(node?.type)

export class SchemaGenerator {
  private readonly random: Random
  /** The full names of all types so far, including those of unfinished records. */
  readonly defined: Array<string> = []

  constructor(random: Random) {
    this.random = random
  }

  json(depth = 0): Node {
    const { random } = this
    const choice = random.below(depth < 2 ? 6 : 4)
    if (choice < 4) return [null, random.percent(50), `#${random.pick(NUMBERS)}`, random.pick(TEXTS)][choice]
    const items = Array.from({ length: random.below(3) }, () => this.json(depth + 1))
    return choice === 4 ? items : Object.fromEntries(items.map((item) => [random.pick(FIELDS), item]))
  }

  /** Adds optional attributes, and shuffles the keys. */
  private decorate(node: Node): Node {
    const { random } = this
    if (random.percent(15)) node.doc = random.pick(TEXTS)
    while (random.percent(15)) node[random.pick(["z", "connect.name", "b"])] = this.json()
    return Object.fromEntries(random.shuffled(Object.entries(node)))
  }

  named(inherited: string, depth: number, kind = this.random.pick(["record", "record", "enum", "fixed"])): Node {
    const { random } = this
    const namespace = random.percent(70) ? inherited : random.pick(NAMESPACES)
    const prefix = namespace === "" ? "" : `${namespace}.`
    let name = random.pick(NAMES)
    while (this.defined.includes(prefix + name)) name += "x"
    this.defined.push(prefix + name)
    const node: Node = prefix !== "" && random.percent(30) ? { name: prefix + name } : { name, namespace }
    if (namespace === inherited && random.percent(70)) delete node.namespace
    node.type = kind === "record" && random.percent(3) ? "error" : kind
    if (random.percent(15)) node.aliases = [random.pick(["", "a.", "shop."]) + random.pick(NAMES)]
    if (kind === "record") {
      const names = random.shuffled(FIELDS).slice(0, random.below(4) + (depth === 0 ? 2 : 0))
      node.fields = names.map((field) => this.field(field, namespace, depth + 1))
    } else if (kind === "enum") {
      node.symbols = random.shuffled(SYMBOLS).slice(random.below(4))
      if (random.percent(30)) node.default = random.pick(node.symbols)
    } else {
      node.size = random.pick([0, 1, 3, 16])
      if (random.percent(30)) Object.assign(node, { logicalType: "decimal", precision: 6, scale: 2 })
    }
    return this.decorate(node)
  }

  /** Returns a default that usually fits the type, or one of its branches. */
  private defaultFor(type: Node): Node {
    const { random } = this
    if (random.percent(8)) return this.json()
    if (Array.isArray(type)) return this.defaultFor(random.pick(type))
    if (type.symbols) return random.pick(SYMBOLS)
    if (type.items) return random.percent(50) ? [] : [this.defaultFor(type.items)]
    if (type.values) return random.percent(50) ? {} : { key: this.defaultFor(type.values) }
    const kind = type.type ?? type
    if (kind === "null" || kind === "boolean") return kind === "null" ? null : true
    if (["string", "bytes", "fixed"].includes(kind)) return random.pick(TEXTS)
    if (PRIMITIVES.includes(kind)) return random.percent(70) ? 1 : `#${random.pick(NUMBERS)}`
    const fields: Array<Node> = (type.fields ?? []).filter(() => random.percent(90))
    return Object.fromEntries(fields.map((field) => [field.name, this.defaultFor(field.type)]))
  }

  field(name: string, namespace: string, depth: number): Node {
    const { random } = this
    const field: Node = { name, type: this.type(namespace, depth) }
    if (random.percent(40)) field.default = this.defaultFor(field.type)
    if (random.percent(10)) field.order = random.pick(["ascending", "descending", "IGNORE"])
    if (random.percent(8)) field.aliases = [`old_${name}`, "former"]
    return this.decorate(field)
  }

  type(namespace: string, depth: number, inUnion = false): Node {
    const { random } = this
    const choice = random.below(depth > 3 ? 5 : 12)
    if (choice === 3) return structuredClone(random.pick(LOGICAL))
    const usable = this.defined.filter((name) => namespace === "" || name.includes("."))
    if (choice === 4 && usable.length > 0) {
      const name = random.pick(usable)
      if (random.percent(15)) return { type: name, doc: "dropped" }
      const simple = name.slice(name.lastIndexOf(".") + 1)
      return name === `${namespace}.${simple}` && random.percent(60) ? simple : name
    }
    if (choice <= 4) return random.percent(10) ? { type: random.pick(PRIMITIVES) } : random.pick(PRIMITIVES)
    if (choice === 5) return this.decorate({ type: "array", items: this.type(namespace, depth + 1) })
    if (choice === 6) return this.decorate({ type: "map", values: this.type(namespace, depth + 1) })
    if (choice <= 9 || inUnion) return this.named(namespace, depth)
    const branches = new Map<Node, Node>(random.percent(50) ? [["null", "null"]] : [])
    for (let n = random.below(4); n >= 0; n--) {
      const before = this.defined.length
      const branch = this.type(namespace, depth + 1, true)
      const key = isNamed(branch) ? this.defined[before] : (branch.type ?? branch)
      if (branches.has(key) || branches.has(`${namespace}.${key}`)) this.defined.length = before
      else branches.set(key, branch)
    }
    return [...branches.values()]
  }

  /** If `namespace` is given, an outer record passes it on. */
  root(namespace = ""): Node {
    const type = this.random.percent(80) ? this.named(namespace, 0, "record") : this.type(namespace, 0)
    return namespace === "" ? type : { type: "record", name: "Root", namespace, fields: [{ name: "root", type }] }
  }

  /** Returns a copy with one change. */
  mutate(schema: Node): Node {
    const holder = { type: structuredClone(schema) }
    const slots: Array<readonly [Node, string | number]> = []
    const collect = (parent: Node, key: string | number): void => {
      const node = parent[key]
      slots.push([parent, key])
      if (Array.isArray(node)) for (const i of node.keys()) collect(node, i)
      for (const field of Array.isArray(node?.fields) ? node.fields : []) collect(field, "type")
      if (node?.type === "array" || node?.type === "map") collect(node, node.type === "map" ? "values" : "items")
    }
    collect(holder, "type")
    const [parent, key] = this.random.pick(slots)
    parent[key] = this.changed(parent[key], Array.isArray(parent))
    return holder.type
  }

  private changed(node: Node, inUnion: boolean): Node {
    const { random } = this
    if (random.percent(8)) return this.type("", 3, inUnion)
    if (Array.isArray(node)) {
      if (random.percent(30)) return [...node, this.type("", 2, true)]
      // A shuffle can move the use of a name before its definition.
      return random.percent(15) ? (node[0] ?? "null") : random.shuffled(node).slice(random.below(2))
    }
    if (!inUnion && node !== "null" && random.percent(15)) return ["null", node]
    if (!inUnion && isNamed(node) && random.percent(10)) {
      return random.shuffled([this.changeNamed(structuredClone(node)), { ...node, namespace: "moved" }])
    }
    if (isNamed(node)) return this.changeNamed(node)
    if (node?.logicalType !== undefined && random.percent(50)) return structuredClone(random.pick(LOGICAL))
    if (node?.items !== undefined && random.percent(30)) return { type: "map", values: node.items }
    if (!PRIMITIVES.includes(node?.type ?? node)) return node
    return random.pick(["string", "bytes"].includes(node.type ?? node) ? ["string", "bytes"] : PRIMITIVES.slice(1, 6))
  }

  private changeNamed(node: Node): Node {
    const { random } = this
    if (random.percent(25)) {
      if (random.percent(35)) return { ...node, namespace: random.pick(NAMESPACES) }
      // Java prints the alias ".map" as a text that changes when it is printed again. Our text is stable.
      const alias = random.pick(["", "", "", "a.", node.name === "map" ? "" : "."]) + node.name
      return { ...node, name: `${node.name}2`, aliases: random.percent(70) ? [alias] : [] }
    }
    if (node.type === "fixed") return { ...node, size: random.pick([1, 3, 16]) }
    if (node.type === "enum") {
      const symbols = random.shuffled(SYMBOLS).slice(random.below(4))
      return { ...node, symbols, default: random.percent(30) ? symbols[0] : undefined }
    }
    const [first, ...rest] = random.shuffled<Node>(node.fields)
    const choice = first === undefined ? 0 : random.below(6)
    if (choice === 5) node.fields.push({ name: `${first.name}3`, type: first.type, aliases: [first.name] })
    if (choice === 0) node.fields.push(this.field(`added${random.below(100)}`, node.namespace ?? "", 2))
    if (choice === 1) node.fields = node.fields.filter((field: Node) => field !== first)
    if (choice === 2) node.fields = [first, ...rest]
    if (choice === 3) first.default = "default" in first ? undefined : null
    if (choice === 4) Object.assign(first, { aliases: random.percent(70) ? [first.name] : [], name: `${first.name}2` })
    if (choice === 4 && rest.length > 0 && random.percent(10)) first.aliases.push(rest[0].name)
    return node
  }

  /** Returns a copy in which one value anywhere is missing, arbitrary or repeated. Most such schemas are invalid. */
  damage(schema: Node): Node {
    const { random } = this
    const holder = [structuredClone(schema)]
    const slots: Array<readonly [Node, string]> = []
    const collect = (node: Node): void => {
      for (const key of typeof node === "object" && node !== null ? Object.keys(node) : []) {
        slots.push([node, key])
        collect(node[key])
      }
    }
    collect(holder)
    const [[parent, key], [otherParent, otherKey]] = [random.pick(slots), random.pick(slots)]
    const odd = random.pick(["1a", "a..b", "a-b", ".A", "int", "A."])
    parent[key] = random.pick([undefined, this.json(), odd, structuredClone(otherParent[otherKey])])
    return holder[0] ?? null
  }
}
