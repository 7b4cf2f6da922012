/** Warns about input that may be a mistake, but is common in correct tests. A probable mistake fails the test instead. */
import { printable } from "@chronik-effect/core/base/Printable.ts"

const WARNINGS_MAX = 100
const printed = new Set<string>()

/** Prints each message once. Runners show `console.warn` with the test that called it. */
export function warn(caller: string, message: string): void {
  const line = `chronik-effect: ${caller}: ${printable(message)}`
  if (printed.has(line)) return
  if (printed.size >= WARNINGS_MAX) printed.clear()
  printed.add(line)
  console.warn(line)
}

/** An undefined field may be a misspelled constant, or an optional parameter of the test's own function. */
export function warnOfUndefined(caller: string, filter: object): void {
  for (const [name, value] of Object.entries(filter)) {
    if (value !== undefined || name === "partial") continue
    warn(caller, `filter.${name} is undefined, so it matches every request. Check its value, or leave it out.`)
  }
}
