/**
 * Finds the owner of an abstract socket on Linux. Abstract names have no permissions, so any user on the host can bind
 * them.
 */
import * as fs from "node:fs"

/**
 * Runs `read`. Returns undefined if the process has exited or belongs to a user whose processes cannot be inspected.
 */
const inspect = <A>(read: () => A): A | undefined => {
  try {
    return read()
  } catch {
    return undefined
  }
}

/**
 * Returns whether the name is bound, and no visible process of the given users holds it. `name` excludes the leading
 * NUL.
 */
export const isBoundByOthers = (name: string, uids: ReadonlyArray<number>): boolean => {
  const rows = (inspect(() => fs.readFileSync("/proc/net/unix", "utf8")) ?? "")
    .split("\n")
    .map((row) => row.split(/ +/))
  const sockets = rows.filter((row) => row[7]?.replace(/@+$/, "") === `@${name}`).map((row) => `socket:[${row[6]}]`)
  if (sockets.length === 0) return false
  const holds = (pid: string): boolean => {
    const uid = /^Uid:\s+(\d+)/m.exec(fs.readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]
    if (!uids.includes(Number(uid))) return false
    const targetOf = (descriptor: string) => inspect(() => fs.readlinkSync(`/proc/${pid}/fd/${descriptor}`)) ?? ""
    return fs.readdirSync(`/proc/${pid}/fd`).some((descriptor) => sockets.includes(targetOf(descriptor)))
  }
  return !fs.readdirSync("/proc").some((pid) => /^\d+$/.test(pid) && inspect(() => holds(pid)) === true)
}
