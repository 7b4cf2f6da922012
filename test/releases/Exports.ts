/** Asks the TypeScript compiler for the exports of a checkout's entry points. It reads the sources, and needs no build. */
import { readFileSync } from "node:fs"
import { join } from "node:path"
import { isInterfaceDeclaration, isTypeAliasDeclaration } from "typescript/ast/is"
import { API, type Checker, type Symbol as Declared, SymbolFlags, type Type } from "typescript/sync"

export interface Export {
  /** The import path after the package's name, such as "/queue". */
  readonly entry: string
  readonly name: string
  readonly kind: "type" | "value"
  /** The number of type arguments that a type requires, or that a function takes. */
  readonly arity: number
  /** The properties, and the string literals of a union, each after a "=". */
  readonly members: ReadonlyArray<string>
}

/** Returns the source file of each entry point. */
function entriesOf(checkout: string): ReadonlyArray<readonly [entry: string, file: string]> {
  const { exports } = JSON.parse(readFileSync(join(checkout, "package.json"), "utf8"))
  return Object.keys(exports)
    .filter((path) => path !== "./package.json")
    .map((path) => {
      const { types } = exports[path].import ?? exports[path]
      return [path.slice(1), join(checkout, types.replace("/dist/", "/src/exports/").replace(".d.ts", ".ts"))]
    })
}

/** Leaves out symbols, private fields, and what a type inherits from JavaScript or another package. */
const isOwn = ({ name, declarations }: Declared): boolean =>
  !/^(__@|__#|#|prototype$)/.test(name) &&
  (name === "_tag" || declarations.length === 0 || declarations.some(({ path }) => !path.includes("/node_modules/")))

function membersOf(checker: Checker, type: Type): ReadonlyArray<string> {
  if (type.isStringLiteralType()) return [`=${type.value}`]
  if (type.isUnionType()) return type.getTypes().flatMap((one) => membersOf(checker, one))
  return checker
    .getPropertiesOfType(type)
    .filter(isOwn)
    .map(({ name }) => name)
}

function arityOf({ declarations }: Declared): number {
  const node = declarations[0]?.resolve()
  if (node === undefined || !(isInterfaceDeclaration(node) || isTypeAliasDeclaration(node))) return 0
  return node.typeParameters?.filter(({ defaultType }) => defaultType === undefined).length ?? 0
}

export function exportsOf(checkout: string): ReadonlyArray<Export> {
  const entries = entriesOf(checkout)
  const api = new API({ cwd: checkout })
  try {
    const { options } = api.parseConfigFile(join(checkout, "tsconfig.json"))
    const { checker } = api
      .createProgram(
        entries.map(([, file]) => file),
        options
      )
      .getProject()
    return entries.flatMap(([entry, file]) => {
      const module = checker.getSymbolOfSourceFile(file)
      if (module === undefined) throw new Error(`Cannot read the exports of ${file}, because it is not a module.`)
      const types = checker.getExportsOfModule(module).flatMap((exported): ReadonlyArray<Export> => {
        const symbol = exported.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported
        if ((symbol.flags & SymbolFlags.Type) === 0) return []
        const members = membersOf(checker, checker.getDeclaredTypeOfSymbol(symbol))
        return [{ entry, name: exported.name, kind: "type", arity: arityOf(symbol), members }]
      })
      // The module's own type lacks a class that is exported only as a type.
      const values = checker.getPropertiesOfType(checker.getTypeOfSymbol(module)).map((symbol): Export => {
        const type = checker.getTypeOfSymbol(symbol)
        const arity = type.getCallSignatures()[0]?.getTypeParameters().length ?? 0
        return { entry, name: symbol.name, kind: "value", arity, members: membersOf(checker, type) }
      })
      return [...types, ...values]
    })
  } finally {
    api.close()
  }
}
