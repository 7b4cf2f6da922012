/** Finds advice that puts a value into a command without `core/text/Command.ts`, and so without quotes. */
import { parseAst } from "rolldown/parseAst"
import { commandsOf } from "../../packages/cli/src/args/Command.ts"
import { ROOT } from "../../packages/cli/src/Commands.ts"
import { type Node, walk } from "./Source.ts"

/** In the outline of a text, these stand for a computed value and for a result of the builder. */
const VALUE = "◇"
const BUILT = "◆"

const BUILDERS = /^(command|localCommand|flagText)$/
const OTHER_PROGRAMS = "chmod|chown|curl|docker|kcat|keytool|kubectl|mv|npm|npx|openssl|rm|sudo|systemctl|[\\w-]+\\.sh"

const PATHS = Array.from(commandsOf(ROOT), ([path]) => path).filter((path) => path.length > 0)
const FIRST_WORDS = [...new Set(PATHS.map(([first]) => first))].join("|")
const SUBCOMMANDS = PATHS.flatMap((path) => (path.length > 1 ? path.join(" ") : [])).join("|")

/** A single word such as "topic" is also prose, so it counts only after the program's name, a quote or "run". */
const START = [
  `(chronik-effect |["“\`]|[Rr]un:? )(${FIRST_WORDS})`,
  `["“\`]chronik-effect`,
  `(^ *|(:|[Uu]se|with|${VALUE}) )(${SUBCOMMANDS})`,
  `(?<![\\w-])(${OTHER_PROGRAMS})`
].join("|")

/** A command ends with its closing quote, its clause or its line. */
const REST = `((?![.,:;] )[^"”\`\\n])*`

const BYPASSES: ReadonlyArray<RegExp> = [
  new RegExp(`(${START})(?=[ ${VALUE}])${REST}( ")?${VALUE}`),
  // "The --data-dir X" describes what the user has typed.
  new RegExp(`(?<![Tt]he )--[a-z${VALUE}][a-z-]*[ =]"?[^ "<]*${VALUE}`),
  // A built command may end with arguments after "--", so nothing can follow it.
  new RegExp(`${BUILT} ?(--|${VALUE})`)
]

const calledName = ({ type, callee }: Node): string =>
  type === "CallExpression"
    ? String((callee as Node).name ?? ((callee as Node).property as Node | undefined)?.name)
    : ""

/** Returns the fixed parts of a text, with a mark for each computed part. */
function outlineOf(node: Node): string {
  const outlines = (nodes: unknown): ReadonlyArray<string> => (nodes as ReadonlyArray<Node>).map(outlineOf)
  switch (node.type) {
    case "Literal":
    case "JSXText":
      return String(node.value)
    case "TemplateElement":
      return (node.value as { readonly cooked: string }).cooked
    case "TemplateLiteral": {
      const values = outlines(node.expressions)
      return outlines(node.quasis).reduce((text, part, at) => text + part + (values[at] ?? ""), "")
    }
    case "BinaryExpression":
      return node.operator === "+" ? outlines([node.left, node.right]).join("") : VALUE
    case "JSXElement":
      return `${outlines(node.children).join("").replace(/\s+/g, " ")}\n`
    case "JSXExpressionContainer":
      return outlineOf(node.expression as Node)
    case "CallExpression": {
      const list = (node.callee as Node).object as Node | undefined
      if (calledName(node) !== "join" || list === undefined) return BUILDERS.test(calledName(node)) ? BUILT : VALUE
      const [separator] = outlines(node.arguments)
      return (list.type === "ArrayExpression" ? outlines(list.elements) : [VALUE, VALUE]).join(separator)
    }
    default:
      return VALUE
  }
}

function bypassIn(node: Node): string | undefined {
  if (/^(command|localCommand)$/.test(calledName(node))) {
    // The builder does not quote a command's name. Only the program at its start may be computed.
    const [name = ""] = (node.arguments as ReadonlyArray<Node>).map(outlineOf)
    if (new RegExp(`[a-z].*${VALUE}`).test(name)) return name
  }
  const outline = outlineOf(node)
  return BYPASSES.map((pattern) => pattern.exec(outline)?.[0]).find((match) => match !== undefined)
}

/** Returns each bypass in a source file, as `path:line: outline`. */
export function unquotedAdvice(path: string, text: string): ReadonlyArray<string> {
  const program = parseAst(text, { lang: path.endsWith("x") ? "tsx" : "ts" }) as unknown as Node
  const found: Array<string> = []
  let reportedEnd = 0
  for (const [node] of walk(program)) {
    if (node.start < reportedEnd) continue
    const bypass = bypassIn(node)
    if (bypass === undefined) continue
    found.push(`${path}:${text.slice(0, node.start).split("\n").length}: ${bypass}`)
    reportedEnd = node.end
  }
  return found
}
