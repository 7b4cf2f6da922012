/** Finds the places where declaration files let `any` reach a user. It leaves out what other packages declare. */
import { isTypeNode, type Node, SyntaxKind } from "typescript/ast"
import { type Checker, type Symbol as Declared, type Project, type Type, TypeFlags } from "typescript/sync"

type IsOwn = (path: string) => boolean

/** These count as type nodes, but only their children have a type. */
const PARTS: ReadonlySet<SyntaxKind> = new Set([
  SyntaxKind.ExpressionWithTypeArguments,
  SyntaxKind.TemplateLiteralTypeSpan,
  SyntaxKind.TypePredicate
])

const isAny = (type: Type | undefined): boolean => type !== undefined && (type.flags & TypeFlags.Any) !== 0

/** Returns the names of a node's declarations, such as `Job.id`. */
function nameOf(node: Node | undefined): string {
  if (node === undefined || node.kind === SyntaxKind.SourceFile) return ""
  const own: unknown = Object(node).name?.text
  return [nameOf(node.parent), own].filter(Boolean).join(".")
}

/** Returns the declarations with a type that is `any`, even through an alias or an import that cannot be resolved. */
export function declaredAnys({ program, checker }: Project, isOwn: IsOwn): ReadonlyArray<string> {
  const nodes: Array<Node> = []
  const visit = (node: Node): void => {
    if (isTypeNode(node) && !PARTS.has(node.kind)) nodes.push(node)
    node.forEachChild(visit)
  }
  for (const path of program.getSourceFileNames().filter(isOwn)) visit(program.getSourceFile(path)!)
  const types = checker.getTypeAtLocation(nodes)
  return [...new Set(nodes.filter((_, index) => isAny(types[index])).map(nameOf))].sort()
}

/** Follows what the library hands to a program: results, and the arguments of the program's callbacks. */
class Walk {
  readonly found = new Set<string>()
  readonly #seen = new Set<string>()
  readonly #checker: Checker
  readonly #isOwn: IsOwn

  constructor(checker: Checker, isOwn: IsOwn) {
    this.#checker = checker
    this.#isOwn = isOwn
  }

  visit(type: Type, path: string, isReturned: boolean): void {
    const key = `${type.id} ${isReturned}`
    if (isAny(type) && isReturned) this.found.add(path)
    if (this.#seen.has(key)) return
    this.#seen.add(key)
    if (type.isUnionType() || type.isIntersectionType()) {
      for (const member of type.getTypes()) this.visit(member, path, isReturned)
    } else if (type.isObjectType()) this.#visitObject(type, path, isReturned)
  }

  #isForeign(symbol: Declared | undefined): boolean {
    const declarations = symbol?.declarations ?? []
    return declarations.length > 0 && !declarations.some(({ path }) => this.#isOwn(path))
  }

  #visitObject(type: Type, path: string, isReturned: boolean): void {
    const checker = this.#checker
    if (type.isTypeReference()) {
      // A default such as the `any` in `AsyncIterable<T, any>` is not ours. `declaredAnys` finds an argument that is.
      for (const argument of checker.getTypeArguments(type))
        if (!isAny(argument)) this.visit(argument, path, isReturned)
    }
    // A mapped type such as `Omit` is declared elsewhere, but has our properties.
    if (this.#isForeign(type.getSymbol()) && !type.isMappedType()) return
    for (const property of type.getProperties().filter((one) => !this.#isForeign(one))) {
      this.visit(checker.getTypeOfSymbol(property), `${path}.${property.name}`, isReturned)
    }
    for (const { valueType } of type.getIndexInfos()) this.visit(valueType, `${path}[]`, isReturned)
    for (const signature of [...type.getCallSignatures(), ...type.getConstructSignatures()]) {
      for (const parameter of signature.getParameters()) {
        this.visit(checker.getTypeOfSymbol(parameter), `${path}(${parameter.name})`, !isReturned)
      }
      this.visit(checker.getReturnTypeOfSignature(signature), `${path}()`, isReturned)
    }
  }
}

/** Returns the paths, such as `connect().send().id`, by which the values of the entry points return an `any`. */
export function returnedAnys(
  { checker }: Project,
  entries: ReadonlyArray<string>,
  isOwn: IsOwn
): ReadonlyArray<string> {
  const walk = new Walk(checker, isOwn)
  for (const entry of entries) {
    for (const value of checker.getTypeOfSymbol(checker.getSymbolOfSourceFile(entry)!).getProperties()) {
      walk.visit(checker.getTypeOfSymbol(value), value.name, true)
    }
  }
  return [...walk.found].sort()
}
