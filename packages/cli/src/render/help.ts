/**
 * Renders a command's help page from its definition.
 */
import { type Command, type Flag, HELP } from "../args/Command.ts"

const flagSyntax = ({ alias, name, synonym, value }: Flag): string => {
  const names = synonym === undefined ? `--${name}` : `--${name}, --${synonym}`
  return `${alias === undefined ? "    " : `-${alias}, `}${names}${value === undefined ? "" : ` <${value}>`}`
}

function flagDescription({ doc, fallback, repeated, variable }: Flag): string {
  const facts = [fallback && `default: ${fallback}`, repeated && "repeatable", variable && `env: ${variable}`].filter(
    Boolean
  )
  return facts.length === 0 ? doc : `${doc} (${facts.join("; ")})`
}

const WIDTH = 80
/** A longer name gets its description on the next line. */
const NAME_WIDTH_MAX = 28

/** Wraps text at spaces into lines of at most `width` characters, unless a single word is longer. */
function wrap(text: string, width: number): ReadonlyArray<string> {
  const lines: Array<string> = []
  let line = ""
  for (const word of text.split(/(?<!default:|env:) /)) {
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
    const [first = "", ...rest] = wrap(doc, WIDTH - indent.length).map((line) => indent + line)
    const head = `  ${name}`
    return head.length + 2 > indent.length ? [head, first, ...rest] : [head + first.slice(head.length), ...rest]
  })
}

/** Returns the synopsis of the command at `path`. */
export function usageLine(command: Command, path: ReadonlyArray<string>): string {
  const words = ["chronik-effect", ...path]
  if (command.wrapsCommand === true) return `${words.join(" ")} [flags] -- <command>...`
  if (command.subcommands !== undefined) words.push(command.run === undefined ? "<command>" : "[command]")
  for (const { name, optional, repeated } of command.arguments ?? []) {
    words.push(`${optional === true ? `[${name}]` : `<${name}>`}${repeated === true ? "..." : ""}`)
  }
  return `${words.join(" ")} [flags]`
}

const section = (title: string, rows: ReadonlyArray<readonly [string, string]>): ReadonlyArray<string> =>
  rows.length === 0 ? [] : ["", `${title}:`, ...columns(rows)]

const flagRows = (flags: ReadonlyArray<Flag>): ReadonlyArray<readonly [string, string]> =>
  flags.map((flag) => [flagSyntax(flag), flagDescription(flag)])

export function renderHelp(command: Command, path: ReadonlyArray<string>): string {
  const { doc, notes = [], subcommands = [], flags, examples } = command
  const lines = [
    doc,
    "",
    `Usage: ${usageLine(command, path)}`,
    ...notes.flatMap((note) => ["", ...wrap(note, WIDTH)]),
    ...section(
      "Commands",
      subcommands.map(({ name, synonym, doc }) => [synonym === undefined ? name : `${name}, ${synonym}`, doc])
    ),
    ...section(
      "Arguments",
      (command.arguments ?? []).map(({ name, doc }) => [name, doc])
    ),
    ...section("Flags", flagRows([...flags.filter(({ connection }) => !connection), HELP])),
    ...section("Connection flags", flagRows(flags.filter(({ connection }) => connection))),
    "",
    "Examples:",
    examples.map(([doc, line]) => `  # ${doc}\n  ${line}`).join("\n\n")
  ]
  return `${lines.join("\n")}\n`
}
