/**
 * No code may decide from a message, or edit one, so that rewording a message changes no behavior.
 *
 * The check finds a comparison, search or edit of a **message**, which it knows by its name, and any that uses a **phrase**,
 * which is text with a word next to a space, or the gap between two sentences. It follows both through variables,
 * callbacks and imported constants.
 */
import { parseAst } from "rolldown/parseAst"
import type { Problems } from "./checks.ts"
import { type Node, walk } from "./Source.ts"

export interface File {
  readonly path: string
  readonly text: string
}

/** Top-level declarations, as `file#name`, with the reason why the text that they read is no message of ours. */
export type Exceptions = ReadonlyMap<string, string>

export const FOREIGN_TEXT: Exceptions = new Map([
  ["admin/api/Errors.ts#errorOf", "Effect's RPC server reports an unknown call as text"],
  ["cli/commands/run/Compose.ts#readCompose", "parses the commands in the user's Compose file"],
  ["cli/commands/run/ComposeBroker.ts#overridesOf", "parses the commands in the user's Compose file"],
  ["cli/commands/run/ComposeFile.ts#parseFile", "shortens the YAML parser's message"],
  ["cli/commands/run/Redpanda.ts#isRedpanda", "parses the commands in the user's Compose file"],
  ["cli/process/RealTime.ts#builtIn", "reads how V8 prints a built-in function"],
  ["cli/settings/Sources.ts#parseFile", "shortens the TOML parser's message"],
  ["client/connection/ClientLogin.ts#authenticate", "removes the user's token from any broker's message"],
  ["console/pages/GroupStates.tsx#withCommands", "sets a remedy's quoted commands as code"],
  ["plans/apply/YamlReader.ts#YamlReader", "reads the YAML parser's message"],
  ["plans/engine/Plan.ts#isReadable", "reads the released encoding of a value in a plan's basis"],
  ["platform/files/SocketOwner.ts#isBoundByOthers", "parses /proc"],
  ["platform/net/NetClient.ts#tlsProblem", "reads OpenSSL's message"],
  ["platform/runtime/Cgroups.ts#VERSIONS", "parses /sys"],
  ["platform/runtime/Host.ts#openFilesLimit", "parses /proc"],
  ["queue/api/Failures.ts#stackLines", "finds the frames in V8's stack trace"],
  ["testkit/operations/FailedJobs.ts#errorLines", "finds the frames in V8's stack trace"],
  ["server/io/tls/ClientTrust.ts#ignoreSignatureError", "reads the name of the OpenSSL library that has failed"],
  ["queue/mover/Lane.ts#Lane", "parses the released encoding of a commit's metadata"],
  ["schemas/json/Validator.ts#Validator", "Ajv's keyword has a space"],
  ["schemas/protobuf/Identity.ts#keepsOption", "parses the user's schema"],
  ["server/coordinator/RegularExpressions.ts#compile", "shortens RE2's message"],
  ["server/io/tls/JavaStores.ts#LIBRARY_PASSWORD_ERRORS", "the errors of jks-js and node-forge have only text"],
  ["server/io/tls/JavaStores.ts#decrypting", "the errors of jks-js and node-forge have only text"],
  ["server/io/tls/JavaStores.ts#openPkcs12", "node-forge's errors have only text"],
  ["server/security/OAuthBearer.ts#Bearer", "parses a SASL message"],
  ["testkit/api/Broker.ts#startNode", "replaces a path, and reads no words"],
  ["testkit/operations/Reported.ts#hasReport", "looks for a message that was thrown at run time, whatever it says"],
  ["testkit/rules/Where.ts#neverReturns", "parses the user's function"],
  ["testkit/runners/jest.ts#wrapper", "parses the user's function"],
  ["transfer/objects/S3Store.ts#get", "parses an HTTP header"],
  ["transfer/objects/S3Upload.ts#decodeProbe", "S3-compatible stores name a failed checksum only in their text"]
])

const NOUNS =
  "message|warning|unknown|sentence|problem|reason|why|detail|hint|remedy|advice|explanation|complaint|refusal|failure|cause|note|description|summary"
const MESSAGE_NAME = new RegExp(`(^|_)(${NOUNS})s?(_(of|text))?$|(^|_)error$|^(describe|explain)(_|$)|^pretty$`)
const PHRASE = /^(?!\[object ).*([a-z]{2}[,.:;]? +([\w"'(-]|$)|(^|[\w"'),.:;]) +[a-z]{2})/s
/** The end of a sentence and the space after it, at the start of a text or anywhere in a regular expression. */
const GAP_IN_TEXT = /^[.?!] /
const GAP_IN_PATTERN = /(\\\.|\[\\?[.?!]{2,}\])\)?(\(\?[=:])?( |\\s)/

/** Methods that only strings have, and that read or change the text. */
const OF_STRINGS = /^(startsWith|endsWith|match|matchAll|search|replace|replaceAll|split|substring|charAt)$/
/** Methods that lists have too. */
const OF_BOTH = /^(includes|indexOf|lastIndexOf)$/
/** Methods whose result is still the text, or a part of the list, that they were called on. */
const KEEPS = /^(trim\w*|to(Lower|Upper)Case|toString|join|at|find|filter|concat|flat|toSorted)$/
const ITERATES = /^(some|every|find\w*|filter|map|flatMap|forEach)$/

/** The texts in these files are stored strings or those of other products, so they never change. */
const FROZEN_FILES: ReadonlySet<string> = new Set([
  "packages/client/src/admin/KafkaTexts.ts",
  "packages/client/src/registry/RegistryTexts.ts",
  "packages/plans/src/apply/ExportMarkers.ts",
  "packages/schemas/src/registry/ConfluentText.ts",
  "packages/transfer/src/import/RestoreSource.ts",
  "packages/transfer/src/mirror/settings/RevokedAcls.ts"
])

const child = (node: Node, key: string): Node => node[key] as Node
const children = (node: Node, key: string): ReadonlyArray<Node> => ((node[key] ?? []) as Array<Node>).filter(Boolean)
const nameOf = (node: Node | undefined): string =>
  String(node?.property ? (child(node, "property").name ?? "") : (node?.name ?? ""))
const isMessageName = (name: string): boolean =>
  MESSAGE_NAME.test(name.replace(/(?<=[a-z])(?=[A-Z])/g, "_").toLowerCase())

/** The expressions that can become the value of this one. */
function valuesOf(node: Node): ReadonlyArray<Node> {
  if (/^(TS\w+Expression|ChainExpression|ParenthesizedExpression)$/.test(node.type)) return [child(node, "expression")]
  if (/^(Await|Yield)Expression$|^SpreadElement$/.test(node.type)) return node.argument ? [child(node, "argument")] : []
  if (node.type === "ConditionalExpression") return [child(node, "consequent"), child(node, "alternate")]
  if (node.type === "LogicalExpression" || (node.type === "BinaryExpression" && node.operator === "+"))
    return [child(node, "left"), child(node, "right")]
  return node.type === "ArrayExpression" ? children(node, "elements") : []
}

/** What a name stands for within a range of a file. */
interface Binding {
  readonly scope: Node
  readonly value: Node | undefined
}

class Module {
  readonly program: Node
  /** The members of literal types. */
  readonly literals: Array<unknown> = []
  readonly #bindings = new Map<string, Array<Binding>>()
  readonly #imports = new Map<string, readonly [specifier: string, name: string]>()
  readonly file: File
  readonly #modules: ReadonlyMap<string, Module>

  constructor(file: File, modules: ReadonlyMap<string, Module>) {
    this.file = file
    this.#modules = modules
    // The checks read all kinds of syntax node through one loose type, instead of the parser's union.
    this.program = parseAst(file.text, { lang: file.path.endsWith("x") ? "tsx" : "ts" }) as unknown as Node
    const parents = new Map<Node, Node | undefined>()
    for (const [node, parent] of walk(this.program)) {
      parents.set(node, parent)
      if (parent?.type === "TSLiteralType") this.literals.push(node.value)
      if (
        /literals$/i.test(nameOf(node.callee as Node)) ||
        nameOf((node.typeAnnotation as Node)?.typeName as Node) === "const"
      )
        this.literals.push(
          ...valuesOf((children(node, "arguments")[0] ?? node.expression) as Node).map(({ value }) => value)
        )
      if (node.type === "ImportSpecifier" || node.type === "ImportNamespaceSpecifier")
        this.#imports.set(nameOf(child(node, "local")), [
          String(child(parent!, "source").value),
          nameOf(child(node, "imported"))
        ])
      if (node.type === "ExportSpecifier" && parent!.source)
        this.#imports.set(nameOf(child(node, "exported")), [
          String(child(parent!, "source").value),
          nameOf(child(node, "local"))
        ])
      if (node.type === "FunctionDeclaration")
        this.#bind(child(node, "id"), parent!.type.startsWith("Export") ? this.program : parent!, node)
      if (node.type === "VariableDeclarator") {
        const owner = parents.get(parent!)!
        const value = owner.type === "ForOfStatement" ? owner.right : node.init
        this.#bind(
          child(node, "id"),
          owner.type.startsWith("Export") ? this.program : owner,
          (value ?? undefined) as Node
        )
      }
      const callee = parent?.type === "CallExpression" ? child(parent, "callee") : undefined
      const list = ITERATES.test(nameOf(callee)) ? (callee?.object as Node | undefined) : undefined
      if (node.body)
        for (const [at, one] of children(node, "params").entries()) this.#bind(one, node, at === 0 ? list : undefined)
    }
  }

  #bind(pattern: Node, scope: Node, value: Node | undefined): void {
    const add = (name: string, bound: Node | undefined) =>
      this.#bindings.set(name, [...(this.#bindings.get(name) ?? []), { scope, value: bound }])
    if (pattern.type === "Identifier") add(nameOf(pattern), value)
    else if (pattern.type === "AssignmentPattern") this.#bind(child(pattern, "left"), scope, value)
    else if (pattern.type === "ArrayPattern")
      for (const [at, one] of children(pattern, "elements").entries())
        this.#bind(one, scope, pattern.start < (value?.start ?? 0) ? children(value!, "elements")[at] : undefined)
    else
      for (const one of children(pattern, "properties"))
        if (one.value) this.#bind(child(one, "value"), scope, one.shorthand ? undefined : child(one, "key"))
  }

  #imported(local: string, member?: string): readonly [Module, Node] | undefined {
    const [specifier, name] = this.#imports.get(local) ?? []
    if (specifier === undefined) return undefined
    const path = specifier.startsWith(".")
      ? new URL(specifier, `file:///${this.file.path}`).pathname.slice(1)
      : specifier.replace(/^@chronik-effect\/(\w+)/, "packages/$1/src")
    const other = this.#modules.get(path)
    if (other === undefined || FROZEN_FILES.has(path)) return undefined
    const value = other.#bindings.get(name || (member ?? ""))?.find(({ scope }) => scope === other.program)?.value
    return value ? [other, value] : other.#imported(name || (member ?? ""))
  }

  isTag(value: unknown): boolean {
    return (
      /^[a-z]+( [a-z]+){1,2}$/.test(String(value)) &&
      [...this.#modules.values()].some(({ literals }) => literals.includes(value))
    )
  }

  /** Returns the expression that a name, or a field of a constant, was given. */
  definitionOf(node: Node): readonly [Module, Node] | undefined {
    if (node.type === "MemberExpression") {
      const object = child(node, "object")
      if (this.#imports.get(nameOf(object))?.[1] === "") return this.#imported(nameOf(object), nameOf(node))
      const [module, table] = this.definitionOf(object) ?? []
      const fields = table ? children(table.expression ? child(table, "expression") : table, "properties") : []
      const field = fields.find((one) => !node.computed && nameOf(child(one, "key")) === nameOf(node))
      return field && [module!, child(field, "value")]
    }
    if (node.type !== "Identifier") return undefined
    const innermost = (this.#bindings.get(nameOf(node)) ?? [])
      .filter(({ scope }) => scope.start <= node.start && node.end <= scope.end)
      .toSorted((a, b) => b.scope.start - a.scope.start)[0]
    return innermost === undefined ? this.#imported(nameOf(node)) : innermost.value && [this, innermost.value]
  }
}

const DEPTH_MAX = 8

/** Returns the text of a literal, with a digit for each placeholder and a space for each class of spaces. */
function textOf(node: Node): string | undefined {
  if (node.type === "TemplateLiteral")
    return children(node, "quasis")
      .map((one) => (one.value as { raw: string }).raw)
      .join("0")
  const pattern = (node.regex as { pattern: string } | undefined)?.pattern
  if (pattern !== undefined) return pattern.replace(/\\s[+*]?/g, " ").replace(/\\.|\[[^\]]*\]/g, "0")
  return typeof node.value === "string" ? node.value : undefined
}

function isSentenceGap(node: Node): boolean {
  const pattern = (node.regex as { pattern: string } | undefined)?.pattern
  return pattern === undefined ? GAP_IN_TEXT.test(textOf(node) ?? "") : GAP_IN_PATTERN.test(pattern)
}

const resultsOf = (node: Node): ReadonlyArray<Node> =>
  child(node, "body").type === "BlockStatement"
    ? children(child(node, "body"), "body").flatMap((one) =>
        one.type === "ReturnStatement" && one.argument ? [child(one, "argument")] : []
      )
    : [child(node, "body")]

/** If the whole text is compared, the member of a literal type is a tag: the compiler keeps its uses equal. */
function isPhrase(module: Module, node: Node, isWhole: boolean, depth = 0): boolean {
  if (depth > DEPTH_MAX) return false
  if (isSentenceGap(node)) return true
  if (PHRASE.test(textOf(node) ?? "")) return !(isWhole && module.isTag(node.value))
  const callee = node.callee as Node | undefined
  const parts = [
    ...valuesOf(node),
    ...(node.type === "TemplateLiteral" ? children(node, "expressions") : []),
    ...(node.params && node.body ? resultsOf(node) : []),
    ...(callee === undefined ? [] : /^(RegExp|Set)$/.test(nameOf(callee)) ? children(node, "arguments") : [callee])
  ]
  const definition = module.definitionOf(node)
  return (
    parts.some((one) => isPhrase(module, one, isWhole, depth + 1)) ||
    (definition !== undefined && isPhrase(...definition, isWhole, depth + 1))
  )
}

function isMessage(module: Module, node: Node, depth = 0): boolean {
  if (depth > DEPTH_MAX) return false
  // A constant is judged by its value.
  if (/[a-z]/.test(nameOf(node)) && isMessageName(nameOf(node))) return true
  const callee = node.callee as Node | undefined
  if (callee !== undefined && isMessageName(nameOf(callee))) return node.type === "CallExpression"
  const parts = [
    ...valuesOf(node),
    ...(node.type === "TemplateLiteral" ? children(node, "expressions") : []),
    ...(node.computed === true ? [child(node, "object")] : []),
    ...(nameOf(callee) === "String" ? children(node, "arguments") : []),
    ...(callee?.object && KEEPS.test(nameOf(callee)) ? [child(callee, "object")] : [])
  ]
  const definition = node.type === "Identifier" ? module.definitionOf(node) : undefined
  return (
    parts.some((one) => isMessage(module, one, depth + 1)) ||
    (definition !== undefined && isMessage(...definition, depth + 1))
  )
}

/** The variables that a statement stores. To compare a text with its stored copy only suppresses repetitions. */
function storedNames(statement: Node): ReadonlySet<string> {
  const stored = walk(statement).flatMap(([node]) => {
    const value = node.type === "AssignmentExpression" ? child(node, "right") : undefined
    if (value !== undefined) return [value, ...children(value, "properties").map((one) => (one.value ?? one) as Node)]
    return /^(add|set|push)$/.test(nameOf(node.callee as Node)) ? children(node, "arguments") : []
  })
  return new Set(stored.filter(({ type }) => type === "Identifier").map(nameOf))
}

function readsWording(module: Module, node: Node, statement: Node): boolean {
  const phrase = (one: Node) => isPhrase(module, one, false)
  const message = (one: Node) => isMessage(module, one)
  const isStored = (one: Node) => one.type === "Identifier" && storedNames(statement).has(nameOf(one))
  const whole = (one: Node) => isPhrase(module, one, true) && !isStored(one)
  const compares = (a: Node, b: Node) => {
    if (textOf(b)) return /^((error)?message|warning|unknown|sentence)$/i.test(nameOf(a)) || whole(b)
    const isSameCall = nameOf(a.callee as Node) !== "" && nameOf(a.callee as Node) === nameOf(b.callee as Node)
    return b.type !== "Literal" && nameOf(b) !== "undefined" && !isSameCall && whole(a)
  }
  if (node.regex !== undefined) return phrase(node)
  if (node.type === "BinaryExpression" && /^[=!]==?$/.test(String(node.operator)))
    return compares(child(node, "left"), child(node, "right")) || compares(child(node, "right"), child(node, "left"))
  if (node.type === "SwitchStatement")
    return children(node, "cases").some(
      ({ test }) => test && (whole(test as Node) || compares(child(node, "discriminant"), test as Node))
    )
  const callee = node.callee as Node | undefined
  const [first] = children(node, "arguments")
  if (callee?.object === undefined || first === undefined) return false
  const method = nameOf(callee)
  const object = child(callee, "object")
  if (method === "test" || method === "exec") return phrase(object) || phrase(first) || message(first)
  if (method === "has") return whole(object) || (/^(Literal|Identifier)$/.test(first.type) && whole(first))
  // These read a text's lines, a list of words and a text's start, whatever the words are.
  if (method === "split" && (first.value === "\n" || (first.value === " " && !message(object)))) return false
  if (method === "slice") {
    const isStart = first.value === 0 && children(node, "arguments")[1]?.type !== "UnaryExpression"
    const isList =
      /s$/.test(nameOf(object)) || object.type === "ArrayExpression" || nameOf(object.callee as Node) === "filter"
    return !isStart && !isList && (message(object) || phrase(object))
  }
  if (OF_STRINGS.test(method)) return phrase(first) || phrase(object) || message(object)
  return OF_BOTH.test(method) && !isStored(first) && (phrase(first) || whole(object) || message(object))
}

function declaredName(statement: Node): string {
  const declaration = (statement.declaration ?? statement) as Node
  return nameOf((children(declaration, "declarations")[0] ?? declaration).id as Node | undefined)
}

export function wordingProblems(files: ReadonlyArray<File>, exceptions: Exceptions): Problems {
  const modules = new Map<string, Module>()
  for (const file of files) modules.set(file.path, new Module(file, modules))
  const unused = new Set(exceptions.keys())
  const problems = new Map<string, string>()
  for (const [path, module] of modules) {
    if (FROZEN_FILES.has(path)) continue
    const { text } = module.file
    const short = path.replace(/packages\/|src\//g, "")
    for (const statement of children(module.program, "body"))
      for (const [node] of walk(statement)) {
        if (!readsWording(module, node, statement)) continue
        const exception = `${short}#${declaredName(statement)}`
        const line = text.slice(0, node.start).split("\n").length
        const code = text.slice(node.start, node.end).replace(/\s+/g, " ").slice(0, 120)
        if (exceptions.has(exception)) unused.delete(exception)
        else if (!problems.has(`${path}:${line}`))
          problems.set(`${path}:${line}`, `(${declaredName(statement)}) depends on wording: ${code}`)
      }
  }
  return [
    ...[...problems].map((parts) => parts.join(" ")),
    ...[...unused].map((key) => `The exception for ${key} is unused.`)
  ]
}
