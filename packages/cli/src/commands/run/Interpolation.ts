/** Docker Compose's syntax for variables, and for files of variables such as `.env`. */

import type { Env } from "@chronik-effect/platform/input/Values.ts"
import { usage } from "@chronik-effect/platform/terminal/CliFailure.ts"

const REFERENCE = /\$(?:\$|([A-Za-z_]\w*)|\{([A-Za-z_]\w*)(?:\}|(:?[-+?]))|\{)/

function closingBrace(text: string): number {
  let depth = 1
  return text.split("").findIndex((one) => (one === "{" ? ++depth : one === "}" ? --depth : depth) === 0)
}

/** Replaces `$NAME`, `${NAME}`, `${NAME:-default}` and the like. Adds the names that have no value to `unset`. */
export function interpolate(text: string, env: Env, unset: Set<string>): string {
  const match = REFERENCE.exec(text)
  if (match === null) return text
  const [reference, bare, name = bare, operator] = match
  const rest = text.slice(match.index + reference.length)
  const end = operator === undefined ? -1 : closingBrace(rest)
  if (reference === "${" || (operator !== undefined && end < 0))
    throw usage('"${" starts no valid variable. Write "$$" for a dollar sign.')
  let value = name === undefined ? "$" : env[name]
  const isSet = operator?.startsWith(":") ? Boolean(value) : value !== undefined
  const argument = (): string => interpolate(rest.slice(0, end), env, unset)
  if (operator?.endsWith("+")) value = isSet ? argument() : ""
  else if (!isSet && operator?.endsWith("?")) throw usage(`The variable ${name} must be set. ${argument()}`.trim())
  else if (!isSet && operator !== undefined) value = argument()
  if (value === undefined) unset.add(name!)
  return text.slice(0, match.index) + (value ?? "") + interpolate(rest.slice(end + 1), env, unset)
}

const ASSIGNMENT = /^[ \t]*(?:export +)?([\w.-]+)[ \t]*(?:$|[=:][ \t]*(?:'([^']*)'|"((?:\\.|[^"\\])*)"|(.*)))/gm
const ESCAPES: Env = { n: "\n", r: "\r", t: "\t", $: "$$", '"': '"', "\\": "\\" }

export function parseEnvFile(text: string, env: Env, unset: Set<string>): Env {
  const found: Record<string, string | undefined> = {}
  for (const [, name = "", literal, quoted, plain] of text.matchAll(ASSIGNMENT)) {
    const value = quoted?.replace(/\\(.)/g, (all, one: string) => ESCAPES[one] ?? all) ?? plain?.split(" #")[0]?.trim()
    found[name] = literal ?? (value === undefined ? env[name] : interpolate(value, { ...found, ...env }, unset))
  }
  return found
}
