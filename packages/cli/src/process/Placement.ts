/** Finds out whether this process may use its terminal. The system stops a background job that tries. */

/** It is unknown on Windows, and without a controlling terminal. Neither has job control. */
export type Placement = "foreground" | "background" | "unknown"

const STAT = "/proc/self/stat"

/** Returns the ids of this process's group and of the terminal's foreground group. */
function groups(): ReadonlyArray<string | undefined> {
  if (process.platform === "win32") return []
  const { existsSync, readFileSync } = process.getBuiltinModule("node:fs")
  if (existsSync(STAT)) {
    // The program's name comes first, in parentheses, and may contain any character.
    const fields = readFileSync(STAT, "utf8").split(") ").at(-1)!.split(" ")
    return [fields[2], fields[5]]
  }
  const { spawnSync } = process.getBuiltinModule("node:child_process")
  const { stdout } = spawnSync("ps", ["-o", "pgid=", "-o", "tpgid=", "-p", `${process.pid}`], { encoding: "utf8" })
  return stdout?.trim().split(/\s+/) ?? []
}

export function placementOnTerminal(): Placement {
  const [own, foreground] = groups()
  if (!(Number(foreground) > 0)) return "unknown"
  return own === foreground ? "foreground" : "background"
}
