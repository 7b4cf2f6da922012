/**
 * Tree shaking for the declaration files that `tsc` emits. A source file may export a public type next to an internal
 * function, and only the type is published.
 */
import { parseSync } from "rolldown/utils"

/** As a name: all exports of a module. */
const ALL = "*"
/** The fields of a syntax node in which an identifier refers to a declaration. */
const REFERRING_FIELDS = new Set(["typeName", "exprName", "expression", "superClass", "left", "object"])

/** A name in the same module, or an export of the module that `from` specifies. */
interface Reference {
  readonly name: string
  readonly from?: string
}

/** A declaration with its doc comment, or one name of an import or export list. */
interface Item {
  readonly name: string
  readonly isExported: boolean
  readonly text: string
  readonly references: ReadonlyArray<Reference>
}

export interface Reached {
  /** The remaining declarations, by module. */
  readonly texts: ReadonlyMap<string, string>
  /** The specifiers of other packages, each with a chain of declarations that leads to it. */
  readonly packages: ReadonlyMap<string, ReadonlyArray<string>>
}

type Statement = ReturnType<typeof parseSync>["program"]["body"][number]
type Name = { readonly name: string } | { readonly value: string }

const nameOf = (node: Name): string => ("name" in node ? node.name : node.value)

function referencesIn(node: unknown, isReferring = false): ReadonlyArray<Reference> {
  if (typeof node !== "object" || node === null) return []
  // The walk treats all kinds of nodes alike.
  const { type, name, computed, source, qualifier } = node as Record<string, unknown>
  if (type === "Identifier" && isReferring) return [{ name: String(name) }]
  const inner = Object.entries(node).flatMap(([field, child]) =>
    field === "qualifier"
      ? []
      : referencesIn(child, REFERRING_FIELDS.has(field) || (field === "key" && computed === true))
  )
  if (type !== "TSImportType") return inner
  return [{ name: referencesIn(qualifier, true)[0]?.name ?? ALL, from: nameOf(source as Name) }, ...inner]
}

function itemsOf(statement: Statement, text: string): ReadonlyArray<Item> {
  if (statement.type === "ImportDeclaration") {
    const from = statement.source.value
    return statement.specifiers.map((specifier) => {
      const local = specifier.local.name
      const other = specifier.type === "ImportNamespaceSpecifier" ? ALL : "default"
      const name = specifier.type === "ImportSpecifier" ? nameOf(specifier.imported) : other
      const clause = name === ALL ? `* as ${local}` : `{ ${name === local ? name : `${name} as ${local}`} }`
      return {
        name: local,
        isExported: false,
        text: `\nimport ${clause} from "${from}";`,
        references: [{ name, from }]
      }
    })
  }
  if (statement.type === "ExportAllDeclaration") {
    const name = statement.exported === null ? ALL : nameOf(statement.exported)
    return [{ name, isExported: true, text, references: [{ name: ALL, from: statement.source.value }] }]
  }
  if (statement.type === "ExportNamedDeclaration" && statement.declaration === null) {
    const from = statement.source?.value
    return statement.specifiers.map(({ local, exported, exportKind }) => {
      const [name, alias] = [nameOf(local), nameOf(exported)]
      const kind = exportKind === "type" || statement.exportKind === "type" ? "export type" : "export"
      const clause = `{ ${name === alias ? name : `${name} as ${alias}`} }${from === undefined ? "" : ` from "${from}"`}`
      const references = [from === undefined ? { name } : { name, from }]
      return { name: alias, isExported: true, text: `\n${kind} ${clause};`, references }
    })
  }
  const references = referencesIn(statement)
  // An augmentation has no name of its own. It belongs to its module as a whole.
  if (statement.type === "TSModuleDeclaration") return [{ name: "", isExported: true, text, references }]
  const isExported = statement.type === "ExportNamedDeclaration"
  const declaration = isExported ? statement.declaration! : statement
  const { id } =
    declaration.type === "VariableDeclaration" ? declaration.declarations[0]! : { id: null, ...declaration }
  if (id?.type !== "Identifier") throw new Error(`Cannot publish this kind of declaration: ${text}`)
  return [{ name: id.name, isExported, text, references }]
}

export class Declarations {
  readonly #modules = new Map<string, ReadonlyArray<Item>>()
  readonly #read: (module: string) => string
  readonly #resolve: (importer: string, specifier: string) => string | undefined

  /** `resolve` returns undefined for the specifier of another package. */
  constructor(read: (module: string) => string, resolve: (importer: string, specifier: string) => string | undefined) {
    this.#read = read
    this.#resolve = resolve
  }

  /** Returns the exports of the entries, and all that they refer to. */
  reach(entries: ReadonlyArray<string>): Reached {
    const kept = new Set<Item>()
    const modules = new Set<string>()
    const packages = new Map<string, ReadonlyArray<string>>()
    const visit = (module: string, name: string, isImported: boolean, path: ReadonlyArray<string>): void => {
      modules.add(module)
      const visible = this.#items(module).filter((item) => item.isExported || !isImported)
      const named = visible.filter((item) => name === ALL || item.name === name)
      // A name that a module does not declare is global or a type parameter, or comes from its `export *`.
      for (const item of named.length === 0 && isImported ? visible.filter((item) => item.name === ALL) : named) {
        if (kept.has(item)) continue
        kept.add(item)
        const next = [...path, `${module}#${item.name}`]
        for (const { name, from } of item.references) {
          const target = from === undefined ? module : this.#resolve(module, from)
          if (target === undefined) packages.set(from!, next)
          else visit(target, name, from !== undefined, next)
        }
      }
    }
    for (const entry of entries) visit(entry, ALL, true, [])
    const textOf = (module: string) => this.#items(module).flatMap((item) => (kept.has(item) ? item.text : []))
    // Without `export {}`, a declaration file exports all of its declarations.
    const texts = new Map([...modules].map((module) => [module, `${textOf(module).join("").trim()}\nexport {};\n`]))
    return { texts, packages }
  }

  #items(module: string): ReadonlyArray<Item> {
    const known = this.#modules.get(module)
    if (known !== undefined) return known
    const text = this.#read(module)
    const { program, errors } = parseSync(`${module}.d.ts`, text)
    if (errors.length > 0) throw new Error(`${module}.d.ts: ${errors.map(({ message }) => message).join("; ")}`)
    const items = program.body.flatMap((statement, index) =>
      itemsOf(statement, `\n${text.slice(program.body[index - 1]?.end ?? 0, statement.end).trim()}`)
    )
    this.#modules.set(module, items)
    return items
  }
}
