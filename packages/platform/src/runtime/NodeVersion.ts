/** Tells the user of a library that Node is too old. `bin/chronik-effect.js` does that for the command line. */

const OLDEST = { major: 22, minor: 19 }

export const tooOld = (version: string): string =>
  `chronik-effect needs Node ${OLDEST.major}.${OLDEST.minor} or newer, and this is Node ${version}. Install a newer ` +
  "one from https://nodejs.org or with your version manager."

let hasWarned = false

/** Throws if the library cannot run. On an early Node 22, where most of it works, it warns once. */
export function checkNode(version: string = process.versions.node): void {
  const [major = 0, minor = 0] = version.split(".").map(Number)
  if (major > OLDEST.major || (major === OLDEST.major && minor >= OLDEST.minor)) return
  if (typeof Promise.withResolvers !== "function") throw new Error(tooOld(version))
  if (!hasWarned) process.emitWarning(`${tooOld(version)} Until then, features such as zstd compression may fail.`)
  hasWarned = true
}
