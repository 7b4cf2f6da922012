/** Rules that every command definition follows. */

import { existsSync } from "node:fs"
import { describe, expect, it } from "vitest"
import { commandLine } from "../../../test/support/CommandLine.ts"
import { commandsOf, type Groups, HELP, parse, shownSubcommands } from "../src/args/Command.ts"
import { ROOT } from "../src/Commands.ts"
import { GUIDES } from "../src/render/guides.ts"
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

/** A longer list needs groups. */
const UNGROUPED_MAX = { commands: 7, flags: 12 }

function expectPlaces(items: ReadonlyArray<{ readonly name: string }>, groups: Groups | undefined, max: number): void {
  const names = items.map(({ name }) => name)
  if (groups === undefined) expect(names.length, `Add groups for ${names.join(" ")}`).toBeLessThanOrEqual(max)
  else expect(Object.values(groups).join(" ").split(" ").sort()).toEqual(names.sort())
  const titles = Object.keys(groups ?? {})
  expect(titles.slice(0, -1).filter((title) => /repairs/i.test(title))).toEqual([])
}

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

  it("gives each subcommand and flag of a long list one place, with repairs last", () => {
    expectPlaces(shownSubcommands(command), command.commandGroups, UNGROUPED_MAX.commands)
    expectPlaces(
      command.flags.filter(({ connection }) => !connection),
      command.flagGroups,
      UNGROUPED_MAX.flags
    )
  })

  it("has --dry-run exactly if it changes something, and otherwise says why not", () => {
    const { changes, flags } = command
    const names = flags.map(({ name }) => name)
    const words = [...path, ...(command.arguments ?? []).map(() => "x")]
    const parseWith =
      (...more: ReadonlyArray<string>) =>
      () =>
        parse(ROOT, [...path, ...more, ...words.slice(path.length)])
    if (changes === "by-default" || changes === "with-execute")
      expect(parseWith("--dry-run")().flags.get("dry-run")).toEqual(["true"])
    else if (changes === undefined) expect(names).not.toContain("dry-run")
    else expect(parseWith("--dry-run")).toThrow(/has no dry run, because \w/)
    if (changes === "by-default")
      for (const pasted of ["\u2013dry-run", "\u2014dry-run", "\u2212\u2212dry\u2011run"])
        expect(parseWith(pasted)).toThrow(command.subcommands ? "has no command" : "starts with a typographic dash")
    if (changes === "nothing") expect(names).not.toContain("yes")
    // There, --execute only confirms --permanent, and has always been allowed beside --dry-run.
    if (path.join(" ") !== "schema delete") expect(names.includes("execute")).toBe(changes === "with-execute")
    if (changes !== "with-execute") return
    expect(parseWith("--dry-run", "--execute")).toThrow("--dry-run only shows the change, but --execute makes it.")
    expect(parseWith("--dry-run=false", "--execute")).not.toThrow()
  })

  it("has the same page for --help and for the command help", async () => {
    const page = { code: 0, stdout: renderHelp(command, path), stderr: "" }
    expect([await commandLine(...path, "--help"), await commandLine("help", ...path)]).toEqual([page, page])
  })

  it("ends its help with the guides of its top-level command, which exist, and then the index", () => {
    const [, guides = ""] = renderHelp(command, path).split("\nGuides, in the package's folder:\n")
    const pages = guides.match(/docs\/\S+/g) ?? []
    const own = path.length === 0 ? [] : GUIDES[path[0]!]!.map(([page]) => page)
    expect(pages).toEqual([...own, "docs/README.md"])
    expect(pages.length > 1).toBe(path.length > 0)
    expect(pages.filter((page) => !existsSync(new URL(`../../../${page}`, import.meta.url)))).toEqual([])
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

it("lists each top-level command on one line, with serve first and salvage last", () => {
  const page = renderHelp(ROOT, [])
  const lines = page.slice(page.indexOf("Everyday commands:"), page.indexOf("\nFlags:")).match(/^ .*/gm)!
  const names = lines.map((line) => line.split(" ")[2])
  expect(names.toSorted()).toEqual(ROOT.subcommands!.map(({ name }) => name).sort())
  expect([names[0], names.at(-1)]).toEqual(["serve", "salvage"])
})

it("has guides for exactly the top-level commands", () => {
  expect(Object.keys(GUIDES).sort()).toEqual(ROOT.subcommands!.map(({ name }) => name).sort())
})

it("hides directory readmit from the help, suggestions and completion", async () => {
  for (const line of ["help directory", "directory readmi", "completion bash", "completion fish"]) {
    const { stdout, stderr } = await commandLine(...line.split(" "))
    expect(stdout + stderr).toContain("unlock")
    expect(stdout + stderr).not.toContain("readmit")
  }
})

it("has the command version, and rejects help for an unknown command", async () => {
  expect(await commandLine("version")).toEqual(await commandLine("--version"))
  expect(await commandLine("help", "topic", "crate")).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('Did you mean "create"?')
  })
})
