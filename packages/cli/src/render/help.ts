/**
 * Renders a command's help page from its definition.
 */
import { type Command, type Flag, HELP } from "../args/Command.ts"

const left = (flag: Flag): string => {
  const alias = flag.alias === undefined ? "    " : `-${flag.alias}, `
  return `${alias}--${flag.name}${flag.value === undefined ? "" : ` <${flag.value}>`}`
}

const right = (flag: Flag): string =>
  `${flag.doc}${flag.fallback === undefined ? "" : ` (default ${flag.fallback})`}${flag.repeated === true ? " (repeatable)" : ""}`

const WIDTH = 80
/** A longer name gets its description on the next line. */
const NAME_WIDTH_MAX = 30

/** Wraps text at spaces into lines of at most `width` characters, unless a single word is longer. */
function wrapped(text: string, width: number): ReadonlyArray<string> {
  const lines: Array<string> = []
  let line = ""
  for (const word of text.split(" ")) {
    if (line !== "" && line.length + 1 + word.length > width) {
      lines.push(line)
      line = word
    } else line = line === "" ? word : `${line} ${word}`
  }
  return [...lines, line]
}

function columns(rows: ReadonlyArray<readonly [string, string]>): ReadonlyArray<string> {
  const width = Math.min(NAME_WIDTH_MAX, Math.max(...rows.map(([name]) => name.length)))
  const indent = " ".repeat(width + 4)
  return rows.flatMap(([name, doc]) => {
    const [first = "", ...rest] = wrapped(doc, WIDTH - indent.length).map((line) => indent + line)
    const head = `  ${name}`
    return head.length + 2 > indent.length ? [head, first, ...rest] : [head + first.slice(head.length), ...rest]
  })
}

export function renderHelp(command: Command, path: ReadonlyArray<string>): string {
  const words = ["chronik-effect", ...path]
  if (command.subcommands !== undefined) words.push(command.run === undefined ? "<command>" : "[command]")
  for (const argument of command.arguments ?? []) {
    words.push(argument.optional === true ? `[${argument.name}]` : `<${argument.name}>`)
  }
  const lines = [...wrapped(command.doc, WIDTH), "", `Usage: ${words.join(" ")} [flags]`]
  if (command.subcommands !== undefined) {
    lines.push("", "Commands:", ...columns(command.subcommands.map((sub) => [sub.name, sub.doc] as const)))
  }
  if (command.arguments !== undefined) {
    lines.push(
      "",
      "Arguments:",
      ...columns(command.arguments.map((argument) => [argument.name, argument.doc] as const))
    )
  }
  lines.push("", "Flags:", ...columns([...command.flags, HELP].map((flag) => [left(flag), right(flag)] as const)))
  if (command.notes !== undefined) lines.push("", ...command.notes.flatMap((note) => wrapped(note, WIDTH)))
  return `${lines.join("\n")}\n`
}
