import { spawnSync } from "node:child_process"
import { describe, expect, it } from "vitest"
import { commandLine } from "../../../../../test/support/CommandLine.ts"
import { commandsOf } from "../../../src/args/Command.ts"
import { ROOT } from "../../../src/Commands.ts"
import { renderHelp } from "../../../src/render/help.ts"

const COMMANDS = Array.from(commandsOf(ROOT), ([path, command]) => [path.join(" "), command] as const)

/** Returns the completions that bash offers after these words. */
const offered = (script: string, ...words: ReadonlyArray<string>): ReadonlyArray<string> => {
  const line = ["chronik-effect", ...words].map((word) => `'${word}'`).join(" ")
  const program = `${script}\nCOMP_WORDS=(${line}); COMP_CWORD=${words.length}; _chronik_effect; printf '%s\\n' "\${COMPREPLY[@]}"`
  return spawnSync("bash", ["-c", program], { encoding: "utf8" }).stdout.trim().split("\n")
}

describe("completions", () => {
  it("offer commands, subcommands and flags in bash", async () => {
    const { stdout } = await commandLine("completion", "bash")
    expect(offered(stdout, "topi")).toEqual(["topic"])
    expect(offered(stdout, "topic", "")).toEqual(expect.arrayContaining(["create", "list", "alter", "--help"]))
    expect(offered(stdout, "topic", "create", "orders", "--part")).toEqual(["--partitions"])
    expect(offered(stdout, "serve", "--kafka")).toEqual(["--kafka-env", "--kafka-port"])
    expect(offered(stdout, "ver")).toEqual(["version"])
    expect(offered(stdout, "help", "topi")).toEqual(["topic"])
    expect(offered(stdout, "help", "cert", "")).toEqual(["dev"])
    expect(offered(stdout, "group", "reset", "--dry")).toEqual(["--dry-run"])
  })

  it.each(["zsh", "fish"])("name every command in %s", async (shell) => {
    const { stdout, code } = await commandLine("completion", shell)
    expect(code).toBe(0)
    for (const [path, { hidden }] of COMMANDS) if (!hidden) expect(stdout).toContain(path.split(" ").at(-1))
  })

  it("are rejected for other shells", async () => {
    expect((await commandLine("completion", "tcsh")).stderr).toContain("one of bash, zsh, fish")
  })
})

describe("help", () => {
  it.each(COMMANDS)("of %s fits a terminal of 80 columns", (path, command) => {
    const long = renderHelp(command, path === "" ? [] : path.split(" "))
      .split("\n")
      .filter((line) => line.length > 80)
    expect(long).toEqual([])
  })
})
