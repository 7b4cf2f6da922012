/**
 * `user add --data-dir`: leaves a user for the broker to which the directory belongs. Whoever may write there may do everything with it
 * anyway; that is why nobody has to log in for it.
 */
import { existsSync, mkdirSync, renameSync, statSync, watch, writeFileSync } from "node:fs"
import { dirname, join } from "node:path"
import { LEFT_USERS } from "@chronik-effect/core/security/Credentials.ts"
import { encodeLeftUser, leftUserFile } from "@chronik-effect/core/security/LeftUser.ts"
import { newSalt, SCRAM_MECHANISMS, scramCredential } from "@chronik-effect/server/io/ScramKeys.ts"
import * as Effect from "effect/Effect"
import { CliFailure } from "../CliFailure.ts"

/** A broker that runs takes it at once. */
const TAKEN_MS = 1_000

export async function leaveUser(
  directory: string,
  user: string,
  password: string,
  iterations: number
): Promise<string> {
  const credentials = await Effect.runPromise(
    Effect.forEach([...SCRAM_MECHANISMS.values()], (mechanism) =>
      Effect.map(scramCredential(mechanism, password, newSalt(), iterations), (made) => ({ mechanism, ...made }))
    )
  )
  const folder = join(directory, LEFT_USERS)
  const path = join(folder, leftUserFile(user))
  try {
    const taken = asOwnerOf(directory, (inside) => {
      const file = join(inside, LEFT_USERS, leftUserFile(user))
      mkdirSync(dirname(file), { recursive: true, mode: 0o700 })
      writeFileSync(`${file}.tmp`, encodeLeftUser({ user, credentials }), { mode: 0o600 })
      const watching = untilTaken(dirname(file), path)
      renameSync(`${file}.tmp`, file)
      return watching
    })
    return (await taken)
      ? `${user} can log in.`
      : `${user} can log in as soon as the broker of ${directory} runs with a listener that has logins.`
  } catch (error) {
    throw new CliFailure(`The user cannot be left in ${folder}: ${error instanceof Error ? error.message : error}.`)
  }
}

/**
 * Root writes with the rights of the directory's owner. The broker can then read and remove the files, and a link in the directory
 * leads nowhere that its owner could not write anyway. `write` runs inside the directory, whose parents the owner may not be able to enter.
 */
function asOwnerOf<A>(directory: string, write: (inside: string) => A): A {
  if (process.geteuid?.() !== 0 || !existsSync(directory)) return write(directory)
  const [cwd, groups, egid] = [process.cwd(), process.getgroups!(), process.getegid!()]
  process.chdir(directory)
  const { uid, gid } = statSync(".")
  if (uid === 0) {
    process.chdir(cwd)
    return write(directory)
  }
  try {
    process.setgroups!([gid])
    process.setegid!(gid)
    process.seteuid!(uid)
    return write(".")
  } finally {
    process.seteuid!(0)
    process.setegid!(egid)
    process.setgroups!(groups)
    process.chdir(cwd)
  }
}

const untilTaken = (folder: string, path: string): Promise<boolean> =>
  new Promise((resolve) => {
    let left = false
    const done = (taken: boolean) => {
      watcher.close()
      clearTimeout(timer)
      resolve(taken)
    }
    const watcher = watch(folder, () => {
      if (existsSync(path)) left = true
      else if (left) done(true)
    })
    const timer = setTimeout(() => done(left && !existsSync(path)), TAKEN_MS)
  })
