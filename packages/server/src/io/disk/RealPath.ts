/** Compares paths by what they refer to, so that links and second mounts of a directory count too. */
import * as fs from "node:fs"
import * as path from "node:path"

/** Returns whether `inner`, which need not exist, is the existing directory `outer` or lies below it. */
export const isWithin = (inner: string, outer: string): boolean => {
  const { dev, ino } = fs.statSync(outer, { bigint: true })
  let at = path.resolve(inner)
  while (!fs.existsSync(at) && at !== path.dirname(at)) at = path.dirname(at)
  for (at = fs.realpathSync(at); ; at = path.dirname(at)) {
    const stats = fs.statSync(at, { bigint: true })
    if (stats.dev === dev && stats.ino === ino) return true
    if (at === path.dirname(at)) return false
  }
}
