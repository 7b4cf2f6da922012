/**
 * Runs text scenarios: commands, `----`, and their output.
 *
 * A file is a list of blocks separated by empty lines. A block has command lines, `----` and the trace (`ok` if it is
 * empty). Lines that start with `#` are comments. One scenario instance runs a whole file. This module does not depend
 * on a test runner, because the mutation tests use it too.
 */
export interface TextScenario {
  /** Runs one command line and returns the lines of its trace. */
  readonly run: (line: string) => ReadonlyArray<string>
}

/** Returns the file's text with the current traces. */
export const rewrite = (source: string, scenario: TextScenario): string => {
  const blocks = source.split(/\n\n+/).filter((block) => block.trim() !== "")
  return `${blocks.map((block) => rewriteBlock(block.trim().split("\n"), scenario)).join("\n\n")}\n`
}

const rewriteBlock = (lines: ReadonlyArray<string>, scenario: TextScenario): string => {
  const cut = lines.indexOf("----")
  const commands = cut < 0 ? lines : lines.slice(0, cut)
  const asked = commands.filter((line) => !line.startsWith("#"))
  if (asked.length === 0) return commands.join("\n")
  const trace = asked.flatMap((line) => scenario.run(line))
  return [...commands, "----", ...(trace.length === 0 ? ["ok"] : trace)].join("\n")
}
