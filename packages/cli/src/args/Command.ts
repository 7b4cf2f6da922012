/**
 * Types that describe commands, flags and arguments, and the parser that reads a command line against them.
 *
 * This replaces `effect/cli` for speed. Bundled and with a warm compile cache, a program starts in 64 ms with
 * `effect/cli` and in 32 ms with this parser, and a broker should respond within 100 ms of starting. Values are
 * deliberately untyped strings: the code that reads a value validates it, so flags, environment variables and files
 * share one set of checks.
 */

import type { ParseArgsOptionsConfig } from "node:util"
import { didYouMean } from "@chronik-effect/core/base/Suggest.ts"
import { localPath } from "@chronik-effect/platform/input/LocalPath.ts"
import { usage } from "@chronik-effect/platform/terminal/CliFailure.ts"

export interface Flag {
  readonly name: string
  /** The one-letter short form. */
  readonly alias?: string
  /** A second long name. `Parsed` has its values under `name`. */
  readonly synonym?: string
  /** The value's placeholder in the help. A flag without one is a switch. */
  readonly value?: string
  readonly doc: string
  /** The default, as shown in the help. */
  readonly fallback?: string
  /** Whether the flag may be given more than once. */
  readonly repeated?: boolean
  /** For `--json`: the flag describes the input, and does not ask for JSON output. */
  readonly describesInput?: boolean
  /** The environment variable that the command reads if the flag is absent, as shown in the help. */
  readonly variable?: string
  /** Whether the help lists the flag under "Connection flags", after the command's own flags. */
  readonly connection?: boolean
}

export interface Argument {
  readonly name: string
  readonly doc: string
  readonly optional?: boolean
  /** Whether the argument accepts several values. Only the last argument may. */
  readonly repeated?: boolean
}

/** A description and the shell command line that it describes. */
export type Example = readonly [doc: string, line: string]

/** Titles for a long list in the help, each with its names, separated by spaces. Everyday ones are first, and repairs last. */
export type Groups = Readonly<Record<string, string>>

/** Whether a command changes something, and how a user previews that. `withDryRun` derives `--dry-run` from it. */
export type Changes =
  | "nothing"
  /** With `--dry-run`, it must make its checks, say what it would do, and change nothing. */
  | "by-default"
  /** It previews unless `--execute` is given, so `--dry-run` only states the default. */
  | "with-execute"
  /** `because` completes the sentence "The command has no dry run, because". */
  | { readonly because: string }

export interface Description {
  readonly name: string
  /** A second name, such as `ls` for `list`. */
  readonly synonym?: string
  /** The one-line summary. */
  readonly doc: string
  readonly flags: ReadonlyArray<Flag>
  readonly examples: readonly [Example, ...Array<Example>]
  readonly arguments?: ReadonlyArray<Argument>
  /** Whether the arguments are another command line. The first then ends the flags, because npm may drop a `--`. */
  readonly wrapsCommand?: boolean
  readonly subcommands?: ReadonlyArray<Command>
  /** Paragraphs that follow the usage line in the help. */
  readonly notes?: ReadonlyArray<string>
  readonly commandGroups?: Groups
  /** The groups of all flags but the connection flags. */
  readonly flagGroups?: Groups
  /** Whether the help, suggestions and completion leave the command out. */
  readonly hidden?: boolean
}

interface Runnable {
  readonly changes: Changes
  /** Loads and runs the command's module. Resolves with the exit code. */
  readonly run: (parsed: Parsed) => Promise<number>
}

export type Command = Description & (Runnable | { readonly changes?: never; readonly run?: never })

export interface Parsed {
  readonly command: Command
  /** The command's full name: `["topic", "create"]`. */
  readonly path: ReadonlyArray<string>
  /** Values by flag name. A switch has the single value "true" (or "false" after `--no-x`). */
  readonly flags: ReadonlyMap<string, ReadonlyArray<string>>
  readonly arguments: ReadonlyArray<string>
  readonly help: boolean
}

/** `true` is also a program, which would ignore the intended command and succeed. */
const startsWithBoolean = (words: ReadonlyArray<string>): boolean =>
  words.length > 1 && /^(true|false)$/i.test(words[0]!)

export const HELP: Flag = { name: "help", alias: "h", doc: "Show this help" }

const DRY_RUN = {
  "by-default": { name: "dry-run", doc: "Only show what would change" },
  "with-execute": { name: "dry-run", doc: "Only show what would change (the default)" }
} as const

/** Gives `--dry-run` to every command that changes something. A command may define the flag itself, to describe it. */
export function withDryRun(command: Command): Command {
  const { changes, flags, subcommands } = command
  const lacks =
    (changes === "by-default" || changes === "with-execute") && !flags.some(({ name }) => name === "dry-run")
  return {
    ...command,
    ...(lacks && { flags: [...flags, DRY_RUN[changes]] }),
    ...(subcommands && { subcommands: subcommands.map(withDryRun) })
  }
}

export const shownSubcommands = ({ subcommands = [] }: Command): ReadonlyArray<Command> =>
  subcommands.filter(({ hidden }) => !hidden)

/** Yields `command` and every command below it, each with its path. */
export function* commandsOf(
  command: Command,
  path: ReadonlyArray<string> = []
): Generator<readonly [path: ReadonlyArray<string>, command: Command]> {
  yield [path, command]
  for (const sub of command.subcommands ?? []) yield* commandsOf(sub, [...path, sub.name])
}

const fullName = (path: ReadonlyArray<string>): string => ["chronik-effect", ...path].join(" ")

/** Follows the leading words into subcommands. The remaining words are flags and arguments. */
export function findSubcommand(root: Command, words: ReadonlyArray<string>): { command: Command; path: Array<string> } {
  let command = root
  const path: Array<string> = []
  for (const word of words) {
    if (command.subcommands === undefined || word.startsWith("-")) break
    const next = command.subcommands.find((sub) => sub.name === word || sub.synonym === word)
    if (next === undefined) {
      const names = shownSubcommands(command).map((sub) => sub.name)
      throw usage(
        `"${fullName(path)}" has no command "${word}".${didYouMean(word, names)} Available commands: ` +
          `${names.join(", ")}. See "${fullName([...path, "--help"])}".`
      )
    }
    command = next
    path.push(next.name)
  }
  return { command, path }
}

/** The flags of Kafka's tools and of other servers. The first replacement that a command has is suggested. */
const REPLACEMENTS: ReadonlyArray<readonly [written: RegExp, flag: string, value: string, example?: string]> = [
  [/^(from-)?(beginning|earliest|start)$/, "from", "POSITION", "earliest"],
  [/^offset$/, "from", "POSITION"],
  [/^max-messages$/, "count", "N"],
  [/^port$/, "kafka-port", "PORT"],
  [/^(port|host|brokers?|broker-list|zookeeper)$/, "bootstrap-server", "HOST:PORT"]
]

function suggestionFor(written: string, flags: ReadonlyArray<Flag>): string {
  for (const [pattern, name, value, example = value] of REPLACEMENTS) {
    if (pattern.test(written) && flags.some((flag) => flag.name === name && flag.value === value))
      return ` Did you mean "--${name} ${example}"?`
  }
  const names = flags.map(({ name }) => name)
  return didYouMean(names.includes(`${written}-file`) ? `${written}-file` : written, names, "--")
}

function flagOf(command: Command, path: ReadonlyArray<string>, word: string): { flag: Flag; negated: boolean } {
  const all = [...command.flags, HELP]
  if (!word.startsWith("--")) {
    const flag = all.find((known) => known.alias === word.slice(1))
    if (flag !== undefined) return { flag, negated: false }
  } else {
    const name = word.slice(2)
    const flag = all.find((known) => known.name === name || known.synonym === name)
    if (flag !== undefined) return { flag, negated: false }
    const switched = name.startsWith("no-")
      ? all.find((known) => known.name === name.slice(3) && known.value === undefined)
      : undefined
    if (switched !== undefined) return { flag: switched, negated: true }
  }
  const { changes } = command
  if (word === "--dry-run" && changes !== undefined) {
    const because = typeof changes === "object" ? changes.because : "it changes nothing"
    throw usage(`"${fullName(path)}" has no dry run, because ${because}. Remove --dry-run.`)
  }
  const suggestion = suggestionFor(word.replace(/^-+/, ""), all)
  throw usage(`"${fullName(path)}" has no flag "${word}".${suggestion} See "${fullName([...path, "--help"])}".`)
}

function checkArguments(command: Command, path: ReadonlyArray<string>, given: ReadonlyArray<string>): void {
  const wanted = command.arguments ?? []
  if (given.length > wanted.length && wanted.at(-1)?.repeated !== true) {
    const what = wanted.length === 0 ? "takes no arguments" : `takes ${wanted.map((a) => `<${a.name}>`).join(" ")}`
    const extra = given[wanted.length]!
    const advice = /^-./.test(extra) ? 'Put all flags before the "--".' : 'Flags start with "--".'
    throw usage(
      `Unexpected argument "${extra}": "${fullName(path)}" ${what}. ${advice} See ` +
        `"${fullName([...path, "--help"])}".`
    )
  }
  const missing = wanted.find((argument, i) => argument.optional !== true && i >= given.length)
  if (missing !== undefined) {
    throw usage(`Missing argument <${missing.name}>: ${missing.doc}. See "${fullName([...path, "--help"])}".`)
  }
}

function tokensOf({ flags }: Command, args: Array<string>) {
  const options: ParseArgsOptionsConfig = {}
  for (const { name, synonym = name, alias } of flags.filter(({ value }) => value !== undefined))
    options[name] = options[synonym] = { type: "string", ...(alias && { short: alias }) }
  // An import would load all of the module's exports, which adds 2-3 ms to startup.
  return process.getBuiltinModule("node:util").parseArgs({ args, options, strict: false, tokens: true }).tokens
}

/** Parses a command line. Throws a `CliFailure` if it is invalid. */
export function parse(root: Command, argv: ReadonlyArray<string>): Parsed {
  if (argv.some((word) => word.includes("\0"))) throw usage("An argument contains a NUL character. Remove it.")
  const { command, path } = findSubcommand(root, argv)
  const flags = new Map<string, Array<string>>()
  const positional: Array<string> = []
  const rest = argv.slice(path.length)
  for (const token of tokensOf(command, rest)) {
    if (token.kind === "option-terminator") {
      positional.push(...rest.slice(token.index + 1))
      break
    }
    const word = rest[token.index]!
    if (token.kind === "positional") {
      // As an argument, it would let the command make the change that it was meant to prevent.
      if (command.changes === "by-default" && /^\p{Dash}+dry\p{Dash}run$/u.test(word))
        throw usage(`"${word}" starts with a typographic dash. Nothing was changed. Type it again as --dry-run.`)
      positional.push(...(command.wrapsCommand === true ? rest.slice(token.index) : [word]))
      if (command.wrapsCommand === true) break
      continue
    }
    // A short flag is a whole word. Otherwise, the mistake `-topic` would mean `-t opic`.
    const { flag, negated } = flagOf(command, path, word.startsWith("--") ? token.rawName : word)
    let value = negated ? "false" : "true"
    if (flag.value !== undefined) {
      if (token.value === undefined || (!token.inlineValue && /^--[a-z]/.test(token.value))) {
        throw usage(`The flag "--${flag.name}" needs a value: --${flag.name} <${flag.value}>.`)
      }
      value = flag.value === "DIR" ? localPath(token.value, `--${flag.name}`) : token.value
    } else if (token.inlineValue || (command.wrapsCommand === true && startsWithBoolean(rest.slice(token.index + 1)))) {
      if (token.value !== "true" && token.value !== "false") {
        throw usage(`The flag "--${flag.name}" is a switch. Use it without a value, or with =true or =false.`)
      }
      value = String((token.value === "true") !== negated)
    }
    const earlier = flags.get(flag.name)
    if (earlier === undefined) flags.set(flag.name, [value])
    else if (flag.repeated === true) earlier.push(value)
    else throw usage(`The flag "--${flag.name}" is given twice ("${earlier[0]}" and "${value}"). Remove one.`)
  }
  const help = flags.has("help")
  if (!help) checkArguments(command, path, positional)
  if (command.changes === "with-execute" && ["dry-run", "execute"].every((name) => flags.get(name)?.[0] === "true"))
    throw usage("--dry-run only shows the change, but --execute makes it. Nothing was changed. Remove one of them.")
  return { command, path, flags, arguments: positional, help }
}
