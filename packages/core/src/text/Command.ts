/**
 * Builds the commands that messages advise. Clients choose many of the names in them, and an administrator pastes the
 * result into a shell. Each value therefore reaches the program as one unchanged argument, or is shown as a placeholder.
 *
 * ```ts
 * command("group reset", "Order Mailer", { "--topic": ["a", "-b"], "--execute": true })
 * // group reset 'Order Mailer' --topic a --topic=-b --execute
 * ```
 *
 * Add nothing to the result: it may end with arguments after `--`.
 */
import { shortened } from "../base/Printable.ts"

/** `posix` covers sh, bash and zsh. `windows` covers cmd.exe and PowerShell. */
export type Shell = "posix" | "windows"

type Value = string | number

/** `true` gives a switch, and a list repeats the flag. `false` and `undefined` leave it out. */
export type Flags = { readonly [flag: `-${string}`]: Value | ReadonlyArray<Value> | boolean | undefined }

/** A positional argument that a node has already quoted for its own shell, as in a reason's `shellLocation`. */
interface QuotedArgument {
  readonly quotedUnsafe: string
}

/** A positional argument, or some flags. `undefined` is left out. */
export type Argument = Value | Flags | QuotedArgument | undefined

/** Terminals and logs show these characters as escapes, or as a plain space. */
const UNCOPYABLE = /(?! )[\p{Cc}\p{Cf}\p{Cs}\p{Z}]/u

/**
 * Two rules protect the word from the message around it. A character that is special within double quotes gets a backslash,
 * in case the reader copies the message's quotes too. A space after a period or a space starts a new quotation, because
 * a reader would see the end of a sentence there, and browsers collapse spaces.
 */
function posixWord(value: string): string {
  if (/^(?!=)[\w@%+=:,./-]+$/.test(value)) return value
  const quote = (text: string): string => `'${text.replace(/(?<=[. ]) /g, "'' ")}'`
  return value.replace(/(['"$`\\!])|[^'"$`\\!]+|^$/g, (text, special) => (special ? `\\${text}` : quote(text)))
}

function windowsWord(value: string): string | undefined {
  // The two shells have no common way to escape these.
  if (/["“”„$`%]/.test(value)) return undefined
  // Backslashes before the closing quote would escape it.
  return /^[\w+=:./\\~-]+$/.test(value) ? value : `"${value.replace(/\\+$/, "$&$&")}"`
}

function wordOf(shell: Shell, value: string, placeholder: string): string {
  if (UNCOPYABLE.test(value)) return placeholder
  return shell === "posix" ? posixWord(value) : (windowsWord(value) ?? placeholder)
}

const flagWords = (shell: Shell, given: Flags): ReadonlyArray<string> =>
  Object.entries(given).flatMap(([flag, values]) => {
    if (typeof values === "boolean" || values === undefined) return values ? flag : []
    const placeholder = flag.replace(/^.*-/, "").toUpperCase()
    return [values].flat().map((value) => {
      const separator = flag.startsWith("--") && String(value).startsWith("-") ? "=" : " "
      return flag + separator + wordOf(shell, String(value), placeholder)
    })
  })

const isFlags = (argument: Argument): argument is Flags => typeof argument === "object" && !("quotedUnsafe" in argument)

/** Like `command`, for a given shell. */
export function commandIn(shell: Shell, name: string, ...given: ReadonlyArray<Argument>): string {
  const wordsOf = (argument: Argument): string | ReadonlyArray<string> => {
    if (argument === undefined) return []
    if (isFlags(argument)) return flagWords(shell, argument)
    return typeof argument === "object" ? argument.quotedUnsafe : wordOf(shell, String(argument), "NAME")
  }
  const positional = given.filter((argument) => !isFlags(argument)).flatMap(wordsOf)
  const words = positional.some((word) => /^['"]?\p{Dash}/u.test(word))
    ? [...given.filter(isFlags).flatMap(wordsOf), "--", ...positional]
    : given.flatMap(wordsOf)
  return [name, ...words].join(" ").trimStart()
}

/** Returns a command line. `name` is fixed text, such as "chronik-effect topic alter", and is not quoted. */
export const command = (name: string, ...given: ReadonlyArray<Argument>): string => commandIn("posix", name, ...given)

/** Returns flags that the reader should add to a command. */
export const flagText = (flags: Flags): string => command("", flags)

/** Returns a name that a client chose, or `placeholder` if a message cannot show all of that name. */
export const nameOr = (name: string, placeholder: string): string =>
  UNCOPYABLE.test(name) || shortened(name) !== name ? placeholder : name
