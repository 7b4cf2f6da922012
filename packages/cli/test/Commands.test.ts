/** Rules that every command definition follows. */
import { describe, expect, it } from "vitest"
import { commandsOf, HELP, parse } from "../src/args/Command.ts"
import { ROOT } from "../src/Commands.ts"
import { renderHelp } from "../src/render/help.ts"

/** Returns the arguments that a shell passes to the program in an example line. */
function argumentsOf(line: string): ReadonlyArray<string> {
  const [, words] = /(?:^|\| |<\()chronik-effect (.*?)\)?$/.exec(line) ?? []
  if (words === undefined) throw new Error(`The example does not run chronik-effect: ${line}`)
  return Array.from(words.matchAll(/'([^']*)'|(\S+)/g), ([, quoted, plain]) => {
    if (plain !== undefined) expect(plain, "a word that the shell would expand").toMatch(/^[\w.,:=/@-]+$/)
    return quoted ?? plain!
  })
}

const repeatedIn = (names: ReadonlyArray<string | undefined>): ReadonlyArray<string | undefined> =>
  names.filter((name, i) => name !== undefined && names.indexOf(name) !== i)

const COMMANDS = Array.from(
  commandsOf(ROOT),
  ([path, command]) => [[ROOT.name, ...path].join(" "), path, command] as const
)

describe.each(COMMANDS)("%s", (_name, path, command) => {
  it("has examples that parse as this command", () => {
    for (const [, line] of command.examples) {
      const parsed = parse(ROOT, argumentsOf(line))
      expect(parsed.path.slice(0, path.length), line).toEqual(path)
      expect(parsed.command.run, line).toBeDefined()
    }
  })

  it("has no two flags or subcommands with the same name", () => {
    const flags = [...command.flags, HELP]
    expect(repeatedIn(flags.flatMap(({ name, synonym }) => [name, synonym]))).toEqual([])
    expect(repeatedIn(flags.map(({ alias }) => alias))).toEqual([])
    expect(repeatedIn((command.subcommands ?? []).flatMap(({ name, synonym }) => [name, synonym]))).toEqual([])
  })

  it("has a help page with a one-line summary, then usage, flags and examples", () => {
    const page = renderHelp(command, path)
    expect(page).toMatch(/^.{1,80}\n\nUsage: /)
    const connects = command.flags.some(({ name }) => name === "bootstrap-server" || name === "admin")
    const headings = page.match(/^(Flags|Connection flags|Examples):$/gm)
    expect(headings).toEqual(["Flags:", ...(connects ? ["Connection flags:"] : []), "Examples:"])
    const ownFlags = page.slice(page.indexOf("\nFlags:"), page.search(/^(Connection flags|Examples):$/m))
    expect(ownFlags).not.toMatch(/--(bootstrap-server|user|password-file|command-config|timeout|admin) </)
  })
})
