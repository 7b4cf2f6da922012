/**
 * Reads the project's sources and extracts what the checks need: imports, mentioned names, functions and fields.
 *
 * Uses the bundler's parser (oxc), so a comment or string that looks like an import is not mistaken for one.
 */
import { readdirSync, readFileSync } from "node:fs"
import { join, posix } from "node:path"
import { parseAst } from "rolldown/parseAst"

export interface Import {
  /** As written. */
  readonly specifier: string
  /** `dynamic` is `import()`; its specifier is empty when it is not a literal. */
  readonly kind: "static" | "type" | "dynamic"
  /** The imported names. `*` and `default` stand for namespace and default imports. */
  readonly names: ReadonlyArray<string>
  readonly line: number
}

export interface LongFunction {
  readonly name: string
  readonly line: number
  readonly lines: number
}

/** A `catch` clause, or a call that catches exceptions. */
export interface Handler {
  readonly line: number
  /** The name of the caught value, if it has one. */
  readonly parameter: string
  readonly text: string
  /** What the guarded code calls, if that code is written in place. */
  readonly calls: ReadonlyArray<string> | undefined
}

export interface Source {
  /** The path from the repository root, with forward slashes. */
  readonly path: string
  readonly lines: number
  readonly imports: ReadonlyArray<Import>
  /** `Date.now`, `process.env`, and free identifiers in call position such as `setTimeout`. */
  readonly mentions: ReadonlyArray<{ readonly name: string; readonly line: number }>
  readonly functions: ReadonlyArray<LongFunction>
  readonly handlers: ReadonlyArray<Handler>
  /** The fields and setters that code outside their class can assign. */
  readonly publicMutables: ReadonlyArray<{ readonly name: string; readonly line: number }>
}

export type Node = { readonly type: string; readonly start: number; readonly end: number } & Record<string, unknown>

const isNode = (value: unknown): value is Node =>
  typeof value === "object" && value !== null && typeof (value as { type?: unknown }).type === "string"

/** Returns `root` and every node under it in source order, each with its parent. */
export function walk(root: Node): ReadonlyArray<readonly [Node, Node | undefined]> {
  const found: Array<readonly [Node, Node | undefined]> = []
  const visit = (node: Node, parent: Node | undefined): void => {
    found.push([node, parent])
    for (const field in node) {
      const value = node[field]
      if (Array.isArray(value)) {
        for (const item of value) if (isNode(item)) visit(item, node)
      } else if (isNode(value)) visit(value, node)
    }
  }
  visit(root, undefined)
  return found
}

const nameOf = (node: unknown): string => {
  if (!isNode(node)) return ""
  if (typeof node.name === "string") return node.name
  if (node.type === "PrivateIdentifier" || node.type === "Literal") return String(node.name ?? node.value)
  return ""
}

const FUNCTIONS = new Set(["FunctionDeclaration", "FunctionExpression", "ArrowFunctionExpression"])

/**
 * Derives a function's name from its context: a declaration, variable, property, method, or the call that it is passed
 * to.
 */
function functionName(node: Node, parent: Node | undefined): string {
  if (nameOf(node.id) !== "") return nameOf(node.id)
  if (parent === undefined) return "anonymous"
  if (parent.type === "VariableDeclarator") return nameOf(parent.id)
  if (parent.type === "CallExpression") return `argument of ${mentionOf(parent.callee) || "a call"}`
  return nameOf(parent.key) || "anonymous"
}

/** Returns `a.b` or `a`, if the leftmost part is an identifier. */
function mentionOf(node: unknown): string {
  if (!isNode(node)) return ""
  if (node.type === "Identifier") return nameOf(node)
  if (node.type !== "MemberExpression") return ""
  const object = mentionOf(node.object)
  return object === "" ? "" : `${object}.${nameOf(node.property)}`
}

function importOf(node: Node, lineAt: (position: number) => number): Import | undefined {
  const line = lineAt(node.start)
  const literal = isNode(node.source) && typeof node.source.value === "string" ? node.source.value : undefined
  switch (node.type) {
    case "TSImportType":
      return { specifier: literal ?? "", kind: "type", names: [], line }
    case "ImportExpression":
      return { specifier: literal ?? "", kind: "dynamic", names: [], line }
    case "ImportDeclaration": {
      const specifiers = node.specifiers as ReadonlyArray<Node>
      const names = specifiers.map((one) =>
        one.type === "ImportSpecifier" ? nameOf(one.imported) : one.type === "ImportDefaultSpecifier" ? "default" : "*"
      )
      const typeOnly =
        node.importKind === "type" || (specifiers.length > 0 && specifiers.every((one) => one.importKind === "type"))
      return { specifier: literal ?? "", kind: typeOnly ? "type" : "static", names, line }
    }
    case "ExportNamedDeclaration":
    case "ExportAllDeclaration":
      if (literal === undefined) return undefined
      return { specifier: literal, kind: node.exportKind === "type" ? "type" : "static", names: ["*"], line }
    default:
      return undefined
  }
}

const FIELDS = /^(TSAbstract)?(PropertyDefinition|AccessorProperty)$|^TSParameterProperty$/
const METHODS = /^(TSAbstract)?MethodDefinition$/

/** Returns whether the node is a class member that any code can assign. A subclass can assign a protected one. */
function isPublicMutable(node: Node): boolean {
  const isAssignable = FIELDS.test(node.type) ? node.readonly !== true : METHODS.test(node.type) && node.kind === "set"
  return (
    isAssignable && node.accessibility !== "private" && !(isNode(node.key) && node.key.type === "PrivateIdentifier")
  )
}

/** Returns the handler and the guarded code, if the node catches exceptions. `Effect.catch` sees only typed errors. */
function catchingParts(node: Node): readonly [handler: Node, guarded?: Node | undefined] | undefined {
  if (node.type === "TryStatement" && isNode(node.handler)) return [node.handler, node.block as Node]
  if (node.type !== "CallExpression") return undefined
  const method = nameOf((node.callee as Node).property)
  const last = (node.arguments as ReadonlyArray<Node>).at(-1) ?? node
  if (/^try(Promise)?$/.test(method)) {
    const option = (name: string) =>
      (last.properties as Array<Node> | undefined)?.find(({ key }) => nameOf(key) === name)?.value as Node | undefined
    return [option("catch") ?? (node.callee as Node), (option("try") ?? last).body as Node | undefined]
  }
  const isOfPromise = method === "catch" && !/^(Effect|Stream|Layer)\./.test(mentionOf(node.callee))
  return isOfPromise || /^(catchCause|catchDefect|matchCause)/.test(method) ? [last] : undefined
}

function handlerOf(node: Node, text: string, lineAt: (position: number) => number): Handler | undefined {
  const [handler, guarded] = nameOf(node.property) === "ignoreCause" ? [node] : (catchingParts(node) ?? [])
  if (handler === undefined) return undefined
  const callOf = ([{ callee }]: readonly [Node, unknown]) =>
    isNode(callee) && callee.type !== "CallExpression" ? [mentionOf(callee) || `.${nameOf(callee.property)}`] : []
  return {
    line: lineAt(handler.start),
    parameter: nameOf(handler.param ?? (handler.params as Array<Node> | undefined)?.[0]),
    text: text.slice(handler.start, handler.end).replace(/\/\/ .*/g, ""),
    calls: guarded && walk(guarded).flatMap(callOf)
  }
}

export function sourceOf(path: string, text: string): Source {
  const starts = [0]
  for (let at = text.indexOf("\n"); at >= 0; at = text.indexOf("\n", at + 1)) starts.push(at + 1)
  const lineAt = (position: number): number => {
    let low = 0
    let high = starts.length - 1
    while (low < high) {
      const middle = (low + high + 1) >> 1
      if (starts[middle]! <= position) low = middle
      else high = middle - 1
    }
    return low + 1
  }
  const imports: Array<Import> = []
  const mentions: Array<{ name: string; line: number }> = []
  const functions: Array<LongFunction> = []
  const publicMutables: Array<{ name: string; line: number }> = []
  const handlers: Array<Handler> = []
  const program = parseAst(text, { lang: path.endsWith("x") ? "tsx" : "ts" }) as unknown as Node
  for (const [node, parent] of walk(program)) {
    const found = importOf(node, lineAt)
    if (found !== undefined) imports.push(found)
    const handler = handlerOf(node, text, lineAt)
    if (handler !== undefined) handlers.push(handler)
    if (node.type === "MemberExpression") mentions.push({ name: mentionOf(node), line: lineAt(node.start) })
    if (node.type === "CallExpression" || node.type === "NewExpression") {
      const name = mentionOf(node.callee)
      if (name !== "")
        mentions.push({ name: node.type === "NewExpression" ? `new ${name}` : name, line: lineAt(node.start) })
    }
    if (isPublicMutable(node))
      publicMutables.push({ name: nameOf(node.key ?? node.parameter), line: lineAt(node.start) })
    if (FUNCTIONS.has(node.type)) {
      const line = lineAt(node.start)
      functions.push({ name: functionName(node, parent), line, lines: lineAt(node.end - 1) - line + 1 })
    }
  }
  const lines = text.endsWith("\n") ? starts.length - 1 : starts.length
  return { path, lines, imports, mentions, functions, handlers, publicMutables }
}

export const REPOSITORY = join(import.meta.dirname, "../..")

const SKIPPED = new Set(["node_modules", "dist", ".git"])

/** Returns the paths of all TypeScript files under the given folders, from the repository root. */
export function listFiles(...folders: ReadonlyArray<string>): ReadonlyArray<string> {
  const found: Array<string> = []
  const visit = (folder: string) => {
    for (const entry of readdirSync(join(REPOSITORY, folder), { withFileTypes: true })) {
      const path = posix.join(folder, entry.name)
      if (entry.isDirectory() && !SKIPPED.has(entry.name)) visit(path)
      else if (entry.isFile() && /\.tsx?$/.test(entry.name)) found.push(path)
    }
  }
  for (const folder of folders) visit(folder)
  return found.sort()
}

export const readSource = (path: string): Source => sourceOf(path, readFileSync(join(REPOSITORY, path), "utf8"))
