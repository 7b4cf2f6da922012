/** Who has bound an abstract socket on Linux. Such a name has no permissions: every user of the machine can bind it. */
import * as fs from "node:fs"

/** Undefined if the process has ended or belongs to a user whose processes this one may not inspect. */
const inspect = <A>(read: () => A): A | undefined => {
  try {
    return read()
  } catch {
    return undefined
  }
}

/** True if the name is bound, but by no visible process of the given users. `name` is without its leading NUL. */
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
