/** Reads whether this process is in the foreground job of its terminal. The system stops any other job that reads from it. */

/** Returns the process's group and the foreground group of its terminal, or nothing if the system does not tell. */
function processGroups(): ReadonlyArray<string | undefined> {
  if (process.platform === "win32") return []
  if (process.platform === "linux") {
    const { existsSync, readFileSync } = process.getBuiltinModule("node:fs")
    if (!existsSync("/proc/self/stat")) return []
    // The program's name comes first, in parentheses, and may contain any character.
    const fields = readFileSync("/proc/self/stat", "utf8").split(") ").at(-1)!.split(" ")
    return [fields[2], fields[5]]
  }
  const { spawnSync } = process.getBuiltinModule("node:child_process")
  const { stdout } = spawnSync("ps", ["-o", "pgid=", "-o", "tpgid=", "-p", `${process.pid}`], { encoding: "utf8" })
  return stdout?.trim().split(/\s+/) ?? []
}

/** Returns undefined without job control, as on Windows or without a controlling terminal. */
export function isInForeground(): boolean | undefined {
  const [own, foreground] = processGroups()
  return Number(foreground) > 0 ? own === foreground : undefined
}
